// Package weborigin converts the origin of a web page to the form in which browsers send it (RFC 6454, section 6.2).
package weborigin

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/redact"
)

// ParseAll returns each origin as it appears in an Origin header: in lower case, and without a default port. The
// error quotes the first one that is invalid, without its credentials.
func ParseAll(texts []string) ([]string, error) {
	var origins []string
	for _, text := range texts {
		origin, err := parse(text)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", redact.Address(text), err)
		}
		origins = append(origins, origin)
	}
	return origins, nil
}

var defaultPorts = map[string]uint64{"http": 80, "https": 443}

func parse(text string) (string, error) {
	u, err := url.Parse(text)
	switch {
	case strings.Contains(text, "*"):
		return "", errors.New("a wildcard would give access to pages that you do not control; list each origin")
	case strings.EqualFold(text, "null"):
		return "", errors.New("any page can have the origin null, as in a sandboxed frame; serve your page over HTTP and give that origin")
	case err != nil || defaultPorts[u.Scheme] == 0 || u.Host == "":
		return "", errors.New("want http:// or https://, a host and an optional port, as in https://app.example.org")
	case u.User != nil:
		return "", errors.New("an origin has no user or password")
	}
	host, err := hostOf(u)
	if err != nil {
		return "", err
	}
	origin := u.Scheme + "://" + host
	if strings.HasSuffix(u.Host, ":"+u.Port()) {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return "", errors.New("want a port from 1 to 65535")
		}
		if port != defaultPorts[u.Scheme] {
			origin += ":" + strconv.FormatUint(port, 10)
		}
	}
	if u.Path != "" || strings.ContainsAny(text, "?#") {
		return "", fmt.Errorf("an origin has no path, query or final slash, because browsers do not send them; %s allows all of its pages", origin)
	}
	return origin, nil
}

// hostName matches a DNS name. Its last label is not a number, which browsers would rewrite as an IPv4 address.
var hostName = regexp.MustCompile(`^([a-z0-9_-]+\.)*[0-9]*[a-z_-][a-z0-9_-]*\.?$`)

// hostOf returns the host of u as browsers write it. It refuses the spellings that it cannot convert.
func hostOf(u *url.URL) (string, error) {
	host := strings.ToLower(u.Hostname())
	ip, _ := netip.ParseAddr(host) // For a name, this is neither IPv4 nor IPv6.
	switch {
	case ip.Is4() || hostName.MatchString(host):
		return host, nil
	case ip.Is6() && !ip.Is4In6() && ip.Zone() == "":
		return "[" + ip.String() + "]", nil
	}
	return "", errors.New("want the host as the page's location.origin shows it: an IP address, or a name in ASCII (Punycode)")
}
