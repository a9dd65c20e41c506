package membership

import (
	"bytes"
	"io"
	"log"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
)

// expected holds substrings of the memberlist log lines that are demoted to debug level. These lines either
// need no action from an operator, or repeat what this package logs more clearly.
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
	[]byte("Was able to connect to"), // Occasional packet loss is normal.
	[]byte("Binding to public address without encryption"),
}

// quiet filters memberlist's log. It demotes expected lines to debug level, and rate-limits the rest so that
// remote senders cannot flood the log.
type quiet struct {
	to   io.Writer
	rest *logthrottle.Lines // rate-limits unexpected lines, and writes to the same destination
}

// memberlistLogger adapts an hclog.Logger for memberlist. Each line's prefix determines its level.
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
