package script

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// gotoAlias stands for the name goto, which gopher-lua reserves and Lua 5.1 does not.
var gotoAlias = fmt.Sprintf("goto%x", rand.Uint64())

func unalias(name string) string {
	if name == gotoAlias {
		return "goto"
	}
	return name
}

var (
	// token matches a name, a number, a quoted string, the start of a comment or long string, or unusual white space.
	token       = regexp.MustCompile(`(?s)\w+|"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|--\[=*\[|--[^\r\n]*|\[=*\[|[\f\v]`)
	hexExponent = regexp.MustCompile(`^0[xX][[:xdigit:]]+[pP]\d+$`)
)

// normalize replaces the tokens of Lua 5.1 that gopher-lua's lexer rejects. It keeps the line numbers.
func normalize(source string) string {
	var out strings.Builder
	for {
		at := token.FindStringIndex(source)
		if at == nil {
			return out.String() + source
		}
		text := source[at[0]:at[1]]
		rest := source[at[1]:]
		switch bracket := strings.TrimPrefix(text, "--"); {
		case len(bracket) > 1 && bracket[0] == '[' && strings.TrimLeft(bracket[1:], "=") == "[":
			end := strings.ReplaceAll(bracket, "[", "]")
			_, rest, _ = strings.Cut(rest, end)
			text = source[at[0] : len(source)-len(rest)]
		case bracket != text, text == "\f", text == "\v": // it takes --[= for the start of a long comment
			text = " "
		case text == "goto":
			text = gotoAlias
		case text[0] == '0' && hexExponent.MatchString(text):
			n, _ := parseNumber(text)
			text = strings.Replace(strconv.FormatFloat(n, 'e', -1, 64), "+Inf", "1e999", 1)
		}
		out.WriteString(source[:at[0]])
		out.WriteString(text)
		source = rest
	}
}
