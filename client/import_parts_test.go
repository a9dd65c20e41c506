package client

import "testing"

func TestOnlyAValidRecordIsSentAsAPut(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{
		`{"key":"a","value":"1"}` + "\r\n":      true,
		`{"key":"a","value":"1"}]junk`:          false,
		`{"key":"a","value":"1"}}{"key":"b"}`:   false,
		`{"key":"a","value":"1","key":"other"}`: false,
	} {
		if _, got := exportedRecord([]byte(line)); got != want {
			t.Errorf("exportedRecord(%q) = %t, want %t", line, got, want)
		}
	}
}
