package tlsconn

import (
	"crypto/tls"
	"slices"
)

// tls12Ciphers are the cipher suites of TLS 1.2 that have forward secrecy and AEAD, like all those of TLS 1.3.
var tls12Ciphers = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// versionAdvice returns the remedy for a client that offers these versions of TLS, or "" if one of them is allowed.
func (t *TLS) versionAdvice(offered []uint16) string {
	switch {
	case slices.Contains(offered, tls.VersionTLS13):
		return ""
	case !slices.Contains(offered, tls.VersionTLS12):
		return "upgrade the client: " + t.cfg.VersionSetting + " allows nothing older than TLS 1.2"
	case !t.cfg.AllowTLS12:
		return "enable TLS 1.3 in the client or proxy, or set " + t.cfg.VersionSetting + " to 1.2"
	}
	return ""
}
