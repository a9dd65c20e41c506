package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/service/lineage"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// serveReceipt handles an export's [backupproto.ReceiptHeader], and reports whether that completes the request.
func (s *Server) serveReceipt(w http.ResponseWriter, r *http.Request, session *service.Session) (done bool, err error) {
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
	switch err := session.Transactions.Enabled(); {
	case session.Transactions == nil, errors.Is(err, feature.ErrDisabled):
		return false, nil // At that feature level, there are no internal keys.
	case err != nil:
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
