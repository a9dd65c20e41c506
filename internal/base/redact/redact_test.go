package redact

import (
	"fmt"
	"testing"
)

func TestAddressKeepsOnlyWhatIsNoSecret(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{
		"":                          "",
		"db:8080":                   "db:8080",
		"https://db/path":           "https://db/path",
		"http://ada:pw@db:8080/x":   "http://***@db:8080/x",
		"http://token@db":           "http://***@db",
		"ada:pw@db:8080":            "***@db:8080",
		"http:/ada:pw@db":           "***@db",
		"ada:p://w@db":              "***@db",
		"http://ada:p/#%@ \"w@db":   "http://***@db",
		"http://ada:p?w@db":         "http://***",
		"redis://db:1?password=pw":  "redis://db:1?***",
		"redis://db:1?password=p@w": "redis://***",
	} {
		if got := Address(addr); got != want {
			t.Errorf("Address(%q) = %q, want %q", addr, got, want)
		}
	}
}

func TestMessageHidesTheCredentialsOfItsInputs(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{
		"http://ada:pw@db":                "http://***@db",
		"http://token@db":                 "http://***@db",
		"ada:pw@db:8080":                  "***@db:8080",
		"http://to/ken@db:8080":           "http://***@db:8080",
		"redis://ada:p/@ \"\\\tw@db/0":    "redis://***@db/0",
		"http://pw@a,http://ada:long-pw@": "http://***@a,http://***@",
		"user:ada@example.org":            "user:ada@example.org",
		"https://example.org/@ada":        "https://example.org/@ada",
		"@token:1":                        "@token:1",
	} {
		const format = "open %[1]q: %[1]s is wrong"
		if got := Message(fmt.Sprintf(format, input), []string{"other", input}); got != fmt.Sprintf(format, want) {
			t.Errorf("%s: got %s, want it shown as %s", input, got, want)
		}
	}
}
