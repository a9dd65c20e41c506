package backup

import (
	"strings"
	"testing"
)

func TestOpenHidesCredentials(t *testing.T) {
	const secret = "hunter2/hunter2+hunter2/hunter2+hunter20" // It has the form of a secret key of AWS.
	const local = "http://127.0.0.1:1"
	for target, endpoint := range map[string]string{
		"https://ada:hunter2@storage/b":                   local,
		"s3://ada:hunter2@bucket/prefix":                  local,
		"s3://AKIA0123456789ABCDEF:" + secret + "@bucket": local,
		"s3://bucket/a":                                   "ada:hunter2@127.0.0.1:1",
		"s3://bucket/b":                                   "http://ada:" + secret + "@127.0.0.1:1",
	} {
		t.Setenv("AWS_ENDPOINT_URL_S3", endpoint)
		if _, err := Open(target); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s at %s: got %v, want an error without the password", target, endpoint, err)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", local)
	if _, err := Open("s3://tenant:bucket/ada@example.org"); err != nil {
		t.Errorf("a bucket of a Ceph tenant, and a prefix with an @: %v", err)
	}
}
