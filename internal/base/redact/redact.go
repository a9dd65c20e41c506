// Package redact removes the credentials of URLs from messages. It hides the user name too, which may be a token.
// Unlike [url.URL.Redacted], it works on malformed URLs, which are the ones that errors quote.
package redact

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const mask = "***"

var (
	scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)
	// beforeHostPort matches the end of credentials that are followed by a host and a port.
	beforeHostPort = regexp.MustCompile(`@[\w.:\[\]-]+:\d+(/|,|$)`)
)

// Address returns a URL or a host:port without its credentials, and without its query, which may hold a password too.
func Address(addr string) string {
	prefix := scheme.FindString(addr)
	rest, query, hasQuery := strings.Cut(addr[len(prefix):], "?")
	if strings.Contains(query, "@") { // There may be a password on either side of it.
		return prefix + mask
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		rest = mask + rest[at:]
	}
	if hasQuery {
		rest += "?" + mask
	}
	return prefix + rest
}

// Message returns text without the credentials of the URLs in inputs, which text may quote as they are or with %q.
// Inputs may be anything that the user has typed, such as keys, or lists of URLs.
func Message(text string, inputs []string) string {
	var secrets []string
	for _, input := range inputs {
		secrets = append(secrets, credentialsIn(input)...)
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // One may end with another.
	for _, secret := range secrets {
		quoted := strconv.Quote(secret)
		text = strings.ReplaceAll(text, quoted[1:len(quoted)-1]+"@", mask+"@")
		text = strings.ReplaceAll(text, secret+"@", mask+"@")
	}
	return text
}

// WithoutKeys returns the inputs for [Message] without those that were given as keys, so that a key such as root@db:22 is
// shown as it is. A key with a scheme or a password remains, because it may be an address in the wrong place. So does
// the same text if it was also given as something else.
func WithoutKeys(inputs, keys []string) []string {
	inputs = slices.Clone(inputs)
	for _, key := range keys {
		credentials := key[:max(0, strings.LastIndexByte(key, '@'))]
		hasSchemeOrPassword := strings.Contains(credentials, ":")
		if i := slices.Index(inputs, key); i >= 0 && !hasSchemeOrPassword {
			inputs = slices.Delete(inputs, i, i+1)
		}
	}
	return inputs
}

// credentialsIn returns the credentials of the addresses in input. It passes over email addresses, and paths as in
// https://example.org/@ada.
func credentialsIn(input string) (found []string) {
	for i, part := range strings.Split(input, "://") {
		at := strings.LastIndexByte(part, '@')
		if at <= 0 {
			continue
		}
		followsScheme := i > 0
		if beforeHostPort.MatchString(part) || (followsScheme && mayHaveUser(part)) {
			found = append(found, part[:at])
		}
	}
	return found
}

func mayHaveUser(afterScheme string) bool {
	u, err := url.Parse("//" + afterScheme)
	return err != nil || u.User != nil
}
