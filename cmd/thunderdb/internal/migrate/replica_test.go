package migrate

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestASnapshotEndsWhereTheStreamBegins(t *testing.T) {
	t.Parallel()
	marker := strings.Repeat("ab", 19) + "cd"
	snapshot := "REDIS" + marker[:39] + "ab"
	for _, transfer := range []string{"$46\r\n" + snapshot, "$EOF:" + marker + "\r\n" + snapshot + marker} {
		for _, divide := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.HalfReader} {
			link := Link{conn: replying("+OK\r\n-ERR Unrecognized REPLCONF option\r\n\n+FULLRESYNC id 7\r\n\n\n" + transfer + "stream")}
			link.conn.in = bufio.NewReader(divide(link.conn.in))
			var got strings.Builder
			err := errors.Join(link.handshake(), link.CopySnapshot(&got))
			rest, _ := io.ReadAll(&link)
			if err != nil || link.Start != (Position{"id", 7}) || got.String() != snapshot || string(rest) != "stream" {
				t.Errorf("%q: got %v, %q and %q: %v", transfer, link.Start, got.String(), rest, err)
			}
		}
	}
}

func TestOnlyLastingRefusalsOfReplicationAreFinal(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"ERR unknown command 'PSYNC'": true, "NOPERM no": true, "LOADING wait": false, "NOMASTERLINK wait": false, "BUSY script": false,
	} {
		if _, got := errors.AsType[refusedError](classifyRefusal(replyError(text))); got != want {
			t.Errorf("%s: final is %t", text, got)
		}
	}
}

func TestValkey8DoesNotWaitForTheImportWhenItMovesSlots(t *testing.T) {
	t.Parallel()
	for server, want := range map[string]string{"8.0.1": "7.2.0", "9.0.0": "9.0.0"} {
		if got := replicaVersion("redis_version:7.2.4\r\nvalkey_version:" + server + "\r\n"); got != want {
			t.Errorf("Valkey %s is told %s, want %s", server, got, want)
		}
	}
}
