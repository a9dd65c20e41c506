package membership

import (
	"bytes"
	"io"
	"log"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
)

// expected are parts of memberlist's lines that say nothing that an operator
// could act upon, or that this package says better itself.
var expected = [][]byte{
	[]byte("[INFO]"),
	[]byte("Conflicting address"),
	[]byte("ignoring alive message"),
	[]byte("Refuting"),
	[]byte("Failed to send"),
	[]byte("Failed fallback TCP ping"),
	[]byte("failed to send"),
	[]byte("failed to receive"),
	[]byte("Failed to push local state"),
	[]byte("Failed to read remote state"),
	[]byte("Failed push/pull merge"),
	[]byte("Push/Pull with"),
	[]byte("Got ping for unexpected node"),
	[]byte("Was able to connect to"), // packets are lost now and then
	[]byte("Binding to public address without encryption"),
}

// quiet passes memberlist's log lines on: the expected ones as debug lines, and others
// of one kind once in a while, for what others send must not fill the log.
type quiet struct {
	to   io.Writer
	rest *logthrottle.Lines // which go there, too
}

// memberlistLogger returns a logger for memberlist that ends in log, with the
// level that each line begins with.
func memberlistLogger(to hclog.Logger) *log.Logger {
	w := to.StandardWriter(&hclog.StandardLoggerOptions{InferLevels: true})
	return log.New(quiet{to: w, rest: &logthrottle.Lines{To: w}}, "", 0)
}

// Write implements io.Writer for one line.
func (q quiet) Write(line []byte) (int, error) {
	all := len(line)
	isExpected := func(part []byte) bool { return bytes.Contains(line, part) }
	switch end := bytes.IndexByte(line, ']'); {
	case bytes.HasPrefix(line, []byte("[DEBUG]")):
	case !slices.ContainsFunc(expected, isExpected):
		return q.rest.Write(line)
	case line[0] == '[' && end > 0:
		line = append([]byte("[DEBUG"), line[end:]...)
	}
	if _, err := q.to.Write(line); err != nil {
		return 0, err
	}
	return all, nil
}
