package server

import (
	"math"

	"github.com/thunderdb/thunderdb/internal/base/tlsconn"
	"github.com/thunderdb/thunderdb/internal/engine/largekeys"
	"github.com/thunderdb/thunderdb/internal/engine/top"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// processHealth collects the input for the warnings in status.
func (i *instance) processHealth() health.Process {
	p := health.Process{Deployment: health.Deployment(i.Deployment)}
	p.CertExpiry, p.CAExpiry = i.tls.Expiry()
	p.SizeRefusals, p.LastSizeRefusal = i.local.Sizes.Refusals()
	p.MaxValue, p.Load = i.local.MaxValue(), i.local.Top.Load()
	if i.BackupErr != nil {
		if err := i.BackupErr(); err != nil {
			p.BackupError = err.Error()
		}
	}
	return p
}

// newMonitor returns the monitor behind `thunderdb top` and the warnings about load.
func (i *instance) newMonitor(transactions *txn.Layer, substrate node.Substrate) *top.Monitor {
	m := top.New(i.Name, i.Logger.Named("top"))
	m.Sources = top.Sources{
		Transactions: transactions.Stats, WriteLatency: substrate.WriteLatency, Largest: i.large.Largest, Members: i.memberNames,
		Length:        largekeys.Lengths(i.node),
		MemoryWaiters: func() int { return transactions.Memory().Stats().Waiting },
	}
	m.Attach(i.node)
	return m
}

func (i *instance) memberNames() (names []string) {
	if r := i.node.Ring(); r != nil {
		for _, m := range r.Members() {
			names = append(names, m.Name)
		}
	}
	return names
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
