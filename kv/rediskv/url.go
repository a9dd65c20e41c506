package rediskv

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// target is a parsed Redis URL.
type target struct {
	hosts          []string // each host:port; several mean a Cluster
	user, password string
	db             int
	tls            *tls.Config // nil if TLS is not used
}

// cluster reports whether the hosts are those of a Redis Cluster.
func (t *target) cluster() bool { return len(t.hosts) > 1 }

// String returns the hosts, separated by commas. It never includes the password.
func (t *target) String() string { return strings.Join(t.hosts, ",") }

// Check validates a URL without connecting to the server. The format is
//
//	redis://[user:password@]host:port[,host:port...][/db]
//
// Use the scheme rediss for TLS. Several hosts mean a Redis Cluster, which has only database 0.
func Check(url string) error {
	_, err := parseURL(url)
	return err
}

// parseURL parses a Redis URL. It avoids [url.Parse], which accepts only one host, and whose errors could
// reveal the password.
func parseURL(text string) (*target, error) {
	t := &target{}
	scheme, rest, ok := strings.Cut(text, "://")
	if !ok || (scheme != "redis" && scheme != "rediss") {
		return nil, errors.New("redis URL: must begin with redis:// or rediss://")
	}
	if scheme == "rediss" {
		t.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		if err := t.setUser(rest[:at]); err != nil {
			return nil, err
		}
		rest = rest[at+1:]
	}
	if strings.ContainsAny(rest, "?#") {
		return nil, errors.New("redis URL: query parameters are not supported")
	}
	hosts, db, _ := strings.Cut(rest, "/")
	for _, host := range strings.Split(hosts, ",") {
		if err := checkHost(host); err != nil {
			return nil, err
		}
		t.hosts = append(t.hosts, host)
	}
	return t, t.setDB(db)
}

func (t *target) setUser(userinfo string) error {
	user, password, ok := strings.Cut(userinfo, ":")
	if !ok {
		return errors.New("redis URL: a user without a password (want user:password@, or :password@)")
	}
	var err1, err2 error
	t.user, err1 = url.PathUnescape(user)
	t.password, err2 = url.PathUnescape(password)
	if err1 != nil || err2 != nil { // Do not wrap these errors, because they quote part of the credentials.
		return errors.New("redis URL: invalid % escape in the user or password (write %25 for a percent sign)")
	}
	return nil
}

func checkHost(text string) error {
	if text == "" {
		return errors.New("redis URL: a host is missing (want host:port)")
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || host == "" {
		return fmt.Errorf("redis URL: host %q: want host:port, such as localhost:6379", text)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("redis URL: host %q: the port is not a number from 1 to 65535", text)
	}
	return nil
}

func (t *target) setDB(db string) error {
	if db == "" {
		return nil
	}
	n, err := strconv.ParseUint(db, 10, 31)
	if err != nil {
		return fmt.Errorf("redis URL: database %q is not a number", db)
	}
	if t.cluster() && n != 0 {
		return fmt.Errorf("redis URL: several hosts mean a Redis Cluster, which has no database %d, only 0", n)
	}
	t.db = int(n)
	return nil
}
