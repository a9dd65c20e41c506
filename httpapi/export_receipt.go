package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/service/lineage"
)

// serveReceipt handles an export's [backupproto.ReceiptHeader]. A backup uses receipts to prove that the cluster
// has not been rolled back since the previous backup; see package lineage. done is true if the request only saves
// a receipt, so that nothing is to be exported.
func (s *Server) serveReceipt(w http.ResponseWriter, r *http.Request) (done bool, err error) {
	text := r.Header.Get(backupproto.ReceiptHeader)
	if text == "" {
		return false, nil
	}
	req, err := backupproto.ParseReceiptRequest(text)
	if err != nil {
		return false, invalid("%v", err)
	}
	if err := grantOf(w).CheckListing(nil); err != nil { // Only backups need receipts, and they read all keys.
		return false, err
	}
	if err := s.node.Serves(); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.timeouts.Request)
	defer cancel()
	ticket, err := s.receipts.Serve(ctx, req)
	if errors.Is(err, lineage.ErrTicket) {
		return false, invalid("%s: %v", backupproto.ReceiptHeader, err)
	}
	if err != nil {
		return false, err
	}
	w.Header()[backupproto.ReceiptHeader] = []string{ticket}
	return req.Action == backupproto.Save, nil
}
