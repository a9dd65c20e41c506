package client

import (
	"slices"
	"strconv"
	"strings"
)

// keyRoutes are the prefixes of the paths that [Options.DB] applies to. A node rejects the parameter on
// those that cannot honor it. Commands and explanations set it themselves.
var keyRoutes = []string{"/v1/kv/", "/v1/keys", "/v1/batch", "/v1/txn", "/v1/watch", "/v1/bulk", "/v1/export"}

// DB returns the database that [Options.DB] has selected.
func (c *Client) DB() int { return c.db }

// inDatabase returns r, or a copy that selects the client's database.
func (c *Client) inDatabase(r *request) *request {
	if c.db == 0 || !slices.ContainsFunc(keyRoutes, func(route string) bool { return strings.HasPrefix(r.path, route) }) {
		return r
	}
	selected := *r
	selected.addQuery("db=" + strconv.Itoa(c.db))
	return &selected
}
