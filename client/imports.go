package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// FinishedImport records a live migration from Redis, so that it is not repeated by accident.
type FinishedImport struct {
	// Source is HOST:PORT, followed by /DB if only one database was imported.
	Source string `json:"source"`
	// IDs has replication and run IDs, which identify the source under other addresses.
	IDs      []string  `json:"ids,omitempty"`
	Finished time.Time `json:"finished"`
}

// FinishedImports returns the latest finished live migrations, oldest first.
func (c *Client) FinishedImports(ctx context.Context) ([]FinishedImport, error) {
	records, err := getJSON[[]FinishedImport](ctx, c, "list finished imports", "/v1/imports", "")
	if err != nil {
		return nil, err
	}
	return *records, nil
}

// RecordImport adds a record to [Client.FinishedImports], replacing any with the same source.
// Only one client may call it at a time.
func (c *Client) RecordImport(ctx context.Context, record FinishedImport) error {
	body, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("record the import: %w", err)
	}
	r := &request{method: http.MethodPost, path: "/v1/imports", body: body, write: true}
	r.applyOptions([]Option{ContentType("application/json")})
	if err := c.send(ctx, r, func(*http.Response) error { return nil }); err != nil {
		return fmt.Errorf("record the import: %w", err)
	}
	return nil
}
