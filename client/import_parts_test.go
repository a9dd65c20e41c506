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

func TestLastPartMayHaveANumericTTL(t *testing.T) {
	t.Parallel()
	rec := partOf([]byte(`{"key":"jobs","type":"list","elements":["c"],"part":2,"ttl":60}`))
	if rec.Part != 2 || rec.RawKey() != "jobs" {
		t.Errorf("got part %d of %q, want part 2 of jobs", rec.Part, rec.RawKey())
	}
}
