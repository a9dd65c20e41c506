package main

import (
	"bufio"
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/internal/data/rdb"
)

const aofAdvice = "start redis-server with it and import the running server, or an RDB file from redis-cli --rdb"

// aofStart matches a command, a timestamp, or a line of a manifest.
var aofStart = regexp.MustCompile(`^((\*|#TS:)\d+\r|file .+ seq \d+ type [bhi]\b)`)

// inlineCommands matches a script for redis-cli. As text, it would be stored under keys such as SET.
var inlineCommands = regexp.MustCompile(`^(?i)((M?SET|SETEX|HM?SET|[LR]PUSH|[SZX]ADD|GEOADD|DEL|EXPIRE|SELECT) .+\n){2}`)

// archives are the signatures of containers that import does not unpack.
var archives = []struct {
	offset      int
	magic, what string
}{
	{257, "ustar\x00", "a tar archive"},
	{257, "ustar  \x00", "a tar archive"},
	{0, "PK\x03\x04", `a ZIP archive or a spreadsheet (save that as "CSV UTF-8")`},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive"},
	{0, "\xfd7zXZ\x00", "compressed with xz"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4"},
	{4, "1AY&SY", "compressed with bzip2"},
}

// sniff reports whether the input is an RDB file. It returns an error for archives and Redis's other files.
// It waits only for the first line, because a pipe may be slow.
func sniff(r *bufio.Reader, name string) (isRDB bool, err error) {
	var head []byte
	for err == nil && !bytes.ContainsAny(head, "\r\n") && !rdb.IsFile(head) {
		_, err = r.Peek(len(head) + 1) // the next Read returns any error again
		head, _ = r.Peek(r.Buffered())
	}
	if rdb.IsFile(head) {
		return true, nil
	}
	if aofStart.Match(head) {
		return false, fmt.Errorf("%s is part of a Redis append-only file (AOF); %s", name, aofAdvice)
	}
	for _, a := range archives {
		if bytes.HasPrefix(head[min(a.offset, len(head)):], []byte(a.magic)) {
			return false, fmt.Errorf("%s is not text or an RDB file, but %s; unpack it first", name, a.what)
		}
	}
	return false, nil
}

// directoryError explains why a directory with these entries cannot be imported.
func directoryError(name string, entries []string) error {
	for _, entry := range entries {
		if strings.HasSuffix(entry, ".aof") {
			return fmt.Errorf("%s is the directory of a Redis append-only file (AOF); %s", name, aofAdvice)
		}
	}
	return fmt.Errorf("%s is a directory; name a file in it, such as %s", name, filepath.Join(name, "dump.rdb"))
}
