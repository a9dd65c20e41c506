package backupproto

import "context"

// Exchange passes the headers through the client in both directions.
type Exchange struct {
	// Request is not sent if it has no action.
	Request ReceiptRequest
	// From is nil unless the export continues an interrupted one.
	From *ResumePoint

	// The client sets these before it delivers any record.
	Ticket    string
	Resumable bool
}

type contextKey struct{}

// With returns a context for one export.
func With(ctx context.Context, x *Exchange) context.Context {
	return context.WithValue(ctx, contextKey{}, x)
}

// Of returns the Exchange of a context, or a new one.
func Of(ctx context.Context) *Exchange {
	if x, ok := ctx.Value(contextKey{}).(*Exchange); ok {
		return x
	}
	return &Exchange{}
}
