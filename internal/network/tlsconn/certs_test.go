package tlsconn

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// made returns a directory with a CA, the certificate of a node and that of a client.
func made(t *testing.T) CertDir {
	t.Helper()
	d := CertDir(filepath.Join(t.TempDir(), "certs"))
	for _, err := range []error{d.MakeCA(), d.MakeNode("node", []string{"10.0.0.1", "::2", "db.example.org"}), d.MakeClient("client")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// A node's certificate is good for a node, and for the hosts that it was made for; that of a
// client, or by another CA, is not.
func TestReadNode(t *testing.T) {
	t.Parallel()
	d := made(t)
	pair, _, err := d.Files("node").ReadNode()
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{NodeName, "10.0.0.1", "::2", "db.example.org", "localhost", "127.0.0.1"} {
		if err := pair.Leaf.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	stranger := d.Files("node")
	stranger.CA = made(t).Files("ca").CA
	mixed := d.Files("node")
	mixed.Key = d.Files("client").Key
	for wrong, f := range map[string]CertFiles{
		"client.crt is not a valid node certificate": d.Files("client"),
		"signed by unknown authority":                stranger,
		"private key does not match":                 mixed,
		"no such file":                               d.Files("nobody"),
		"token holds no certificate":                 {CA: d.Token()},
	} {
		if _, _, err := f.ReadNode(); err == nil || !strings.Contains(err.Error(), wrong) {
			t.Errorf("%+v: %v, want %q", f, err, wrong)
		}
	}
}

// While a CA is replaced, the file holds both.
func TestTwoCAs(t *testing.T) {
	t.Parallel()
	old, next := made(t), made(t)
	var both []byte
	for _, d := range []CertDir{old, next} {
		text, err := os.ReadFile(d.Files("ca").CA)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, text...)
	}
	file := filepath.Join(t.TempDir(), "both.crt")
	if err := os.WriteFile(file, both, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, d := range []CertDir{old, next} {
		f := d.Files("node")
		f.CA = file
		if _, _, err := f.ReadNode(); err != nil {
			t.Error(err)
		}
	}
}

// Nothing is overwritten, and what cannot be made leaves nothing behind.
func TestMakeTwice(t *testing.T) {
	t.Parallel()
	d := made(t)
	before := files(t, d)
	if err := os.Remove(d.Files("client").Cert); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{
		d.MakeCA(), d.MakeNode("node", nil), d.MakeClient("client"), d.MakeNode("other", []string{"10.0.0.1:8080"}),
	} {
		if err == nil {
			t.Error("it was made")
		}
	}
	after := files(t, d)
	if want := slices.DeleteFunc(before, func(f string) bool { return strings.HasPrefix(f, "client.crt") }); !slices.Equal(after, want) {
		t.Errorf("there is %q, want %q", after, want)
	}
	if err := CertDir(t.TempDir()).MakeClient("client"); err == nil || !strings.Contains(err.Error(), "thunderdb certs ca") {
		t.Errorf("without a CA: %v", err)
	}
}

// files returns the names, modes and contents in a directory.
func files(t *testing.T, d CertDir) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(string(d))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		text, err := os.ReadFile(d.path(e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, e.Name()+" "+info.Mode().String()+" "+string(text))
		if secret := !strings.HasSuffix(e.Name(), ".crt"); secret && info.Mode().Perm() != 0o600 {
			t.Errorf("%s can be read by others: %s", e.Name(), info.Mode())
		}
	}
	return all
}
