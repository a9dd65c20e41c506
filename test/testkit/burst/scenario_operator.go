package burst

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

const (
	probeTimeout = 5 * time.Second
	// clearsWithin is how long after the last request status may still report overload.
	clearsWithin = 10 * time.Second
)

// connectOperator gives each node an HTTP client. Like a load balancer, it connects for each request, unless
// the burst exceeds the listener.
func (r *trial) connectOperator() {
	for node := range r.Nodes {
		c := &http.Client{Timeout: probeTimeout, Transport: &http.Transport{
			DisableKeepAlives: !r.ExceedsListener,
			DialContext:       func(context.Context, string, string) (net.Conn, error) { return r.OtherHost(node, probeTimeout) },
		}}
		r.t.Cleanup(c.CloseIdleConnections)
		r.operator = append(r.operator, c)
		r.get(node, "/readyz", nil)
	}
}

// get fetches a path, and fails the test unless that succeeds. It decodes the body into doc, unless that is nil.
func (r *trial) get(node int, path string, doc any) {
	request := &http.Request{URL: &url.URL{Scheme: "http", Host: "localhost", Path: path}, Header: http.Header{}}
	if r.Token != "" {
		request.Header.Set("Authorization", "Bearer "+r.Token)
	}
	response, err := r.operator[node].Do(request)
	if err != nil {
		r.t.Errorf("node %d: %v", node, err)
		return
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && doc != nil {
		err = json.Unmarshal(body, doc)
	}
	if err != nil || response.StatusCode != http.StatusOK {
		r.t.Errorf("%s of node %d: %s, %s, %v", path, node, response.Status, body, err)
	}
}

// overloaded reports whether the status of the last node shows overload. Any other fault fails the test.
func (r *trial) overloaded() (found bool) {
	var status client.Cluster
	r.get(r.Nodes-1, "/v1/cluster", &status)
	for _, p := range status.Problems {
		switch {
		case p.Kind == problemkind.Overloaded:
			found = status.State == client.StateDegraded
		case p.Kind == problemkind.HintedHandoff: // A quorum does not wait for the third replica, which may catch up from hints.
		case p.State != client.StateOK, p.Kind == problemkind.RecentlySlow:
			r.t.Errorf("status says: %s", p.What)
		}
	}
	return found
}

// watch acts as a load balancer and an operator during the burst and the recovery.
func (r *trial) watch() {
	var inStatus, inTop bool
	for began := time.Now(); time.Since(began) < burstLength+recoverySeconds*time.Second; time.Sleep(time.Second) {
		for node := range r.Nodes {
			r.get(node, "/readyz", nil)
		}
		if r.overloaded() && !inTop {
			inStatus = true
			var top client.Top
			r.get(0, "/v1/top", &top)
			inTop = slices.ContainsFunc(top.Findings, func(f client.Finding) bool { return f.Kind == "overload" })
		}
	}
	if !inTop {
		r.t.Errorf("top did not report the overload; status did: %t", inStatus)
	}
}

func (r *trial) awaitOK() {
	for began := time.Now(); r.overloaded(); time.Sleep(time.Second) {
		if time.Since(began) > clearsWithin {
			r.t.Errorf("status still reports overload %v after the last request", clearsWithin)
			return
		}
	}
}
