package server

import (
	"cmp"
	"math"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/node/health"
)

// processHealth collects the input for the warnings in status that depend on the settings.
func (i *instance) processHealth() health.Process {
	p := health.Process{Deployment: health.Deployment(i.Deployment)}
	p.Console = i.consoleAddr()
	p.CertExpiry, p.CAExpiry = i.tls.Expiry()
	if i.BackupErr != nil {
		if err := i.BackupErr(); err != nil {
			p.BackupError = err.Error()
		}
	}
	return p
}

// consoleAddr returns Listen.ConsoleAdvertise with a port, or "" if it is not set.
func (i *instance) consoleAddr() string {
	if i.Listen.ConsoleAdvertise == "" {
		return ""
	}
	host, port, _ := splitAdvertised(i.Listen.ConsoleAdvertise) // Listen.check has passed
	return joinHostPort(host, cmp.Or(port, i.bound.http.Port()))
}

// certificateExpiry returns the expiry metrics, which are absent without TLS.
func certificateExpiry(t *tlsconn.TLS) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_tls_certificate_expiry_timestamp_seconds", "Unix time at which this node's TLS certificate expires."),
		gauge("thunderdb_tls_ca_certificate_expiry_timestamp_seconds", "Unix time at which the first of this node's CA certificates expires."),
	}, func() ([]float64, error) {
		if t == nil {
			return []float64{math.NaN(), math.NaN()}, nil
		}
		cert, ca := t.Expiry()
		return []float64{float64(cert.Unix()), float64(ca.Unix())}, nil
	}}
}
