package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
)

// CommandCheck is the response to POST /v1/command/check, which describes a command without running it.
type CommandCheck struct {
	Summary string `json:"summary"`
	// Destructive is false only for reads, and for writes that remove no key or element.
	Destructive bool `json:"destructive"`
}

// Command runs a Redis data command, such as HSET, ZRANGE or EVAL, and returns its reply as JSON. args
// starts with the command's name and may hold any bytes. Decode the reply with [json.Unmarshal], into
// [String], [Hash] or [ScoredMember] values if it may contain binary data or infinite scores. A missing
// value is null, not an error. db is the database, 0 to 15; [Options.DB] does not apply.
//
// An error reply matches [ErrBadRequest] or [ErrRefused] and includes Redis's text; other errors are as
// for [Client.Put]. Every command is treated as a write, and never retried if it may have been applied.
// The consistency options apply.
func (c *Client) Command(ctx context.Context, db int, args []string, opts ...Option) (json.RawMessage, error) {
	elements := make([]String, len(args))
	for i, arg := range args {
		elements[i] = String(arg)
	}
	body, err := json.Marshal(elements)
	if err != nil {
		return nil, fmt.Errorf("run command: %w", err)
	}
	r := &request{method: http.MethodPost, path: "/v1/command", body: body}
	r.applyOptions(append(opts[:len(opts):len(opts)], ContentType("application/json")))
	r.addQuery("db=" + strconv.Itoa(db))
	r.write = true
	r.conditional = true
	var reply struct {
		Result json.RawMessage `json:"result"`
	}
	if err := c.send(ctx, r, func(resp *http.Response) error { return json.NewDecoder(resp.Body).Decode(&reply) }); err != nil {
		return nil, fmt.Errorf("run command: %w", err)
	}
	return reply.Result, nil
}
