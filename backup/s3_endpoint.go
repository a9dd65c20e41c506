package backup

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/thunderdb/thunderdb/internal/base/redact"
)

// s3Endpoint is the S3 server that the environment selects.
//
// A path in its URL and an unusable AWS_CA_BUNDLE are reported only if a request fails. Working setups have
// both: some providers show the endpoint with the bucket as its path, and using that would move the backups.
type s3Endpoint struct {
	url       url.URL
	variable  string // It has set the URL.
	transport *http.Transport
	bundleErr error
}

func s3EndpointFromEnv() (s3Endpoint, error) {
	e := s3Endpoint{variable: "AWS_ENDPOINT_URL_S3"}
	if os.Getenv(e.variable) == "" {
		e.variable = "AWS_ENDPOINT_URL"
	}
	text := cmp.Or(os.Getenv(e.variable), "https://s3.amazonaws.com")
	at, err := url.Parse(text)
	isHTTP := err == nil && (at.Scheme == "http" || at.Scheme == "https")
	if !isHTTP || at.Host == "" {
		return e, fmt.Errorf("%s %q: want a URL such as http://10.0.0.1:9000", e.variable, redact.Address(text))
	}
	e.url = *at
	if e.transport, err = minio.DefaultTransport(e.secure()); err != nil {
		return e, fmt.Errorf("configure S3: %w", err)
	}
	if bundle := os.Getenv("AWS_CA_BUNDLE"); bundle != "" && e.secure() {
		e.bundleErr = trustAlso(e.transport.TLSClientConfig, bundle)
	}
	return e, nil
}

func (e *s3Endpoint) secure() bool { return e.url.Scheme == "https" }

// trustAlso adds the certificates of a PEM file to the trusted CAs.
func trustAlso(config *tls.Config, file string) error {
	bundle, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if config.RootCAs == nil {
		system, _ := x509.SystemCertPool() // The bundle may be enough without it.
		config.RootCAs = cmp.Or(system, x509.NewCertPool())
	}
	if !config.RootCAs.AppendCertsFromPEM(bundle) {
		return fmt.Errorf("%s has no PEM certificate", file)
	}
	return nil
}

// explain names the setting that may have caused the error of a request.
func (e *s3Endpoint) explain(err error) error {
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case untrusted && e.bundleErr != nil: // If it were wrapped, a missing bundle would look like a missing object.
		return fmt.Errorf("%w; AWS_CA_BUNDLE: %s", err, e.bundleErr.Error())
	case untrusted:
		return fmt.Errorf("%w; set AWS_CA_BUNDLE or SSL_CERT_FILE to a file with the S3 server's CA certificate", err)
	case strings.Trim(e.url.Path, "/") != "":
		return fmt.Errorf("%w (the path %s of %s is ignored; S3 must be served at the root of its host)", err, e.url.EscapedPath(), e.variable)
	}
	return err
}
