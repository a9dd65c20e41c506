package main

import (
	"bufio"
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/ingest/filekind"
)

const aofAdvice = "start redis-server with it and import the running server, or an RDB file from redis-cli --rdb"

var (
	// commandStart matches a command in Redis's protocol.
	commandStart = regexp.MustCompile(`^\*\d+\r`)
	// aofStart matches a timestamp, or a line of a manifest.
	aofStart = regexp.MustCompile(`^(#TS:\d+\r|file .+ seq \d+ type [bhi]\b)`)
)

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
	if commandStart.Match(head) {
		return false, fmt.Errorf("%s has Redis commands; send them to a node's Redis port with redis-cli --pipe; "+
			"if it is part of an append-only file (AOF), %s", name, aofAdvice)
	}
	if aofStart.Match(head) {
		return false, fmt.Errorf("%s is part of a Redis append-only file (AOF); %s", name, aofAdvice)
	}
	if what := filekind.Archive(head); what != "" {
		return false, fmt.Errorf("%s is not text or an RDB file, but %s; unpack it first", name, what)
	}
	return false, nil
}

// directoryError explains why a directory with these entries cannot be imported.
func directoryError(name string, entries []string) error {
	for _, entry := range entries {
		if entry == "000001.ndjson.zst" {
			return fmt.Errorf("%s is the folder of a backup; use thunderdb restore", name)
		}
		if strings.HasSuffix(entry, ".aof") {
			return fmt.Errorf("%s is the directory of a Redis append-only file (AOF); %s", name, aofAdvice)
		}
	}
	return fmt.Errorf("%s is a directory; name a file in it, such as %s", name, filepath.Join(name, "dump.rdb"))
}
