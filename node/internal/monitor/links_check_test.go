package monitor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestCheckNamesAFailedTLSHandshake(t *testing.T) {
	t.Parallel()
	for want, failure := range map[netdiag.Outcome]error{
		netdiag.BadCertificate: &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}},
		netdiag.NoTLS:          tls.RecordHeaderError{},
	} {
		dial := func(context.Context, string) (net.Conn, error) { return nil, failure }
		c := NewLinkChecker(LinkConfig{Client: peer.ClientConfig{Self: peer.Identity{Name: "a"}, Dial: dial}})
		got := c.check(t.Context(), plan{node: membership.Node{Name: "b", NodeMeta: membership.NodeMeta{Peer: "b:1"}}}).outcome
		diagnosis := netdiag.Diagnose([]netdiag.Fault{{Kind: netdiag.PeerAddress, From: "a", To: "b", Outcome: got}})[0]
		if got != want || diagnosis.Action != remedy.RenewCertificate {
			t.Errorf("got %q and %+v, want %q", got, diagnosis, want)
		}
	}
}
