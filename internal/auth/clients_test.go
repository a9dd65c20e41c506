package auth

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

// tokenOf returns the token of a client in tests.
func tokenOf(name string) string { return strings.Repeat("t", MinToken) + name }

// A line that is wrong is named, quotes nothing, and leaves all clients as they are.
func TestClientLines(t *testing.T) {
	t.Parallel()
	hash := func(of string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(tokenOf(of)))) }
	c := new(Clients)
	if c.find(tokenOf("a")) != nil {
		t.Error("a client before there are any")
	}
	short := strings.Repeat("s", MinToken-1)
	good := fmt.Sprintf("# comment\n\n a\t%s read\r\nshort sha256:%x read", hash("a"), sha256.Sum256([]byte(short)))
	if err := c.Set([]byte(good)); err != nil {
		t.Fatal(err)
	}
	for line, says := range map[string]string{
		"b":                                          "want NAME sha256:HASH PERMISSION...",
		"b " + hash("b"):                             "want NAME sha256:HASH PERMISSION...",
		"b " + hash("b")[7:] + " read":               "field 2: want sha256:",
		"b " + hash("b")[:70] + " read":              "field 2: want sha256:",
		"b " + hash("b") + "00 read":                 "field 2: want sha256:",
		"b " + hash("b") + " read,write":             "field 3: want read, write, admin or metrics, separated by spaces",
		"b " + hash("b") + " read secret":            "field 4: want read, write",
		"b " + hash("b") + " read prefix=":           "field 4: want one prefix",
		"b " + hash("b") + " read prefix=%":          "field 4: want one prefix",
		"b " + hash("b") + " prefix=a read prefix=b": "field 5: want one prefix",
		"b " + hash("b") + " admin prefix=a":         "a prefix requires the read or write",
		"\u200bb " + hash("b") + " read":             "the name contains non-printable characters",
		"a " + hash("b") + " read":                   "an earlier line has the same name",
		"b " + hash("a") + " read":                   "an earlier line has the same token",
	} {
		err := c.Set([]byte(good + "\n" + line + "\nc"))
		if err == nil || !strings.HasPrefix(err.Error(), "line 5: "+says) ||
			strings.Contains(err.Error(), hash("b")[7:20]) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %s", line, err, says)
		}
		if c.find(tokenOf("a")) == nil || c.find(tokenOf("b")) != nil {
			t.Fatalf("%q changes the clients", line)
		}
	}
	if c.find(short) != nil {
		t.Error("a short token is taken")
	}
	if err := c.Set(nil); err != nil || c.find(tokenOf("a")) != nil {
		t.Errorf("an empty file: %v, or its client is still there", err)
	}
}

// A file of tokens that is refused leaves the clients as they were.
func FuzzClients(f *testing.F) {
	good := fmt.Appendf(nil, "# who\nshop sha256:%x read write prefix=a%%20b\n", sha256.Sum256([]byte(tokenOf("shop"))))
	f.Add(good)
	f.Fuzz(func(t *testing.T, text []byte) {
		var c Clients
		if err := c.Set(good); err != nil {
			t.Fatal(err)
		}
		if err := c.Set(text); err != nil && c.find(tokenOf("shop")) == nil {
			t.Errorf("the client is gone after: %v", err)
		}
	})
}
