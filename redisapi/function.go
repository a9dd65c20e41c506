package redisapi

import (
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// functionRows returns the subcommands of FUNCTION that make sense on a server that cannot load functions.
func functionRows() []*row {
	return []*row{
		define("function|list", -2, functionList, 0, "Returns an empty list: loading functions is not supported. Use EVAL."),
		define("function|flush", -2, functionFlush, 0, "Has no effect, because there are no functions."),
	}
}

// functionList is FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *conn, args [][]byte) error {
	for rest := args[2:]; len(rest) > 0; rest = rest[1:] {
		switch strings.ToUpper(string(rest[0])) {
		case "WITHCODE":
		case "LIBRARYNAME":
			if len(rest) == 1 {
				return resp.Error("ERR library name argument was not given")
			}
			rest = rest[1:]
		default:
			return resp.Error(fmt.Sprintf("ERR Unknown argument %.128s", rest[0]))
		}
	}
	c.out.Array(0)
	return nil
}

// functionFlush is FUNCTION FLUSH [SYNC | ASYNC].
func functionFlush(c *conn, args [][]byte) error {
	if len(args) > 3 || (len(args) == 3 && !isFlushMode(args[2])) {
		return resp.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	c.out.OK()
	return nil
}
