package tlsconn

import (
	"encoding/pem"
	"os"
	"strings"
	"testing"
)

func rewrite(t *testing.T, name string, change func(string) string) {
	t.Helper()
	text, err := os.ReadFile(name)
	if err == nil {
		err = os.WriteFile(name, []byte(change(string(text))), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestReadsPEMAsEditorsSaveIt(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(string) string{
		"BOM":      func(s string) string { return "\ufeff" + s },
		"CR":       strings.NewReplacer("\n", "\r").Replace,
		"indented": strings.NewReplacer("\n", "\r\n  ").Replace,
		"UTF-16":   func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	} {
		f := made(t).Files("node")
		for _, file := range []string{f.CA, f.Cert, f.Key} {
			rewrite(t, file, change)
		}
		if _, _, err := f.ReadNode(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnusableKeyNamesTheCause(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(string) string{
		"is protected by a passphrase": strings.NewReplacer("PRIVATE", "ENCRYPTED PRIVATE").Replace,
		"has a damaged PEM block":      strings.NewReplacer("\n", " ").Replace,
		"holds no private key":         strings.NewReplacer("PRIVATE", "PUBLIC").Replace,
		"is not plain text":            func(s string) string { return strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
		"is binary": func(s string) string {
			block, _ := pem.Decode([]byte(s))
			return string(block.Bytes)
		},
	} {
		f := made(t).Files("node")
		rewrite(t, f.Key, change)
		if _, err := f.ReadPair(); err == nil || !strings.Contains(err.Error(), "node.key "+want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
