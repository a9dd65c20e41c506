package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
)

func TestAskCarriesJSONErrorsAndTheDeadline(t *testing.T) {
	t.Parallel()
	type document struct {
		N    int
		Text string
	}
	addr := serve(t, ServerConfig{}, &fakeNode{}, Answers{
		"double": func(_ context.Context, in json.RawMessage) (any, error) {
			var d document
			err := json.Unmarshal(in, &d)
			return document{2 * d.N, d.Text + d.Text}, err
		},
		"odd name/%": jsonless(func(context.Context, []byte) (any, error) { return 1, nil }),
		"full":       jsonless(func(context.Context, []byte) (any, error) { return nil, fmt.Errorf("n3: %w", kv.ErrFull) }),
		"deadline": jsonless(func(ctx context.Context, _ []byte) (any, error) {
			deadline, _ := ctx.Deadline()
			return time.Until(deadline).Minutes(), nil
		}),
		"unspeakable": jsonless(func(context.Context, []byte) (any, error) { return func() {}, nil }),
	})
	c, ctx := dialled(t, ClientConfig{}, addr), within(t, time.Hour)
	if err := c.ask(ctx, "double", document{}, new(int)); err == nil || !strings.Contains(err.Error(), "of "+c.name+": ") {
		t.Errorf("the error for an undecodable reply does not name the peer: %v", err)
	}
	var got document
	large := strings.Repeat("x", 1<<20)
	if err := c.ask(ctx, "double", document{21, large}, &got); err != nil || got.N != 42 || got.Text != large+large {
		t.Errorf("Ask(double) = %d, %d bytes, %v; want 42 and the text twice", got.N, len(got.Text), err)
	}
	var one int
	if err := c.ask(ctx, "odd name/%", nil, &one); err != nil || one != 1 {
		t.Errorf("Ask with a name that needs escaping = %d, %v; want 1", one, err)
	}
	if err := c.ask(ctx, "full", nil, &got); !errors.Is(err, kv.ErrFull) || !strings.Contains(err.Error(), "n3") {
		t.Errorf("Ask(full) = %v, want ErrFull that names n3", err)
	}
	var minutes float64
	if err := c.ask(ctx, "deadline", nil, &minutes); err != nil || minutes < 59 || minutes > 61 {
		t.Errorf("Ask(deadline) = %v minutes, %v; want about 60", minutes, err)
	}
	for _, question := range []string{"unheard-of", "unspeakable"} {
		if err := c.ask(ctx, question, nil, &got); err == nil || errors.Is(err, ErrUnavailable) {
			t.Errorf("Ask(%s) = %v, want an error other than ErrUnavailable", question, err)
		}
	}
}

// A web page whose domain resolves to the node (DNS rebinding) must not learn or change anything.
func TestRequestWithAnUnknownHostHeaderIsRefused(t *testing.T) {
	t.Parallel()
	asked := jsonless(func(context.Context, []byte) (any, error) { t.Error("a question is answered"); return nil, nil })
	addr := serve(t, ServerConfig{KnownHost: func(host string) bool { return host != "evil.example" }}, &fakeNode{}, Answers{"question": asked})
	for _, path := range []string{pathIdentify, pathAsk + "question"} {
		r, err := http.NewRequestWithContext(within(t, time.Minute), http.MethodPost, "http://"+addr+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "evil.example"
		r.Header.Set(headerTo, "server")
		if path == pathIdentify {
			r.Method = http.MethodGet
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusMisdirectedRequest || resp.Header.Get(headerFrom) != "" {
			t.Errorf("%s returned %s with headers %v, want 421 without the node's name", path, resp.Status, resp.Header)
		}
	}
	if _, _, _, err := Identify(within(t, time.Minute), ClientConfig{Self: named("client")}, addr); err != nil {
		t.Errorf("Identify by IP address = %v, want nil", err)
	}
}

func TestAskEndsByItsDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPipes()
		t.Cleanup(serveOn(t, p, ServerConfig{}, &fakeNode{}, Answers{
			"wait": jsonless(func(ctx context.Context, _ []byte) (any, error) { <-ctx.Done(); return nil, ctx.Err() }),
		}))
		c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
		begin := time.Now()
		if err := c.ask(within(t, time.Minute), "wait", nil, new(any)); !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != time.Minute {
			t.Errorf("after %v, Ask = %v; want DeadlineExceeded after a minute", time.Since(begin), err)
		}
		begin = time.Now()
		if err := c.ask(context.Background(), "wait", nil, new(any)); !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != defaultTimeout {
			t.Errorf("after %v, Ask without a deadline = %v; want DeadlineExceeded after %v", time.Since(begin), err, defaultTimeout)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := c.ask(ctx, "wait", nil, new(any)); !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnavailable) {
			t.Errorf("canceled Ask = %v, want context.Canceled without ErrUnavailable", err)
		}
	})
}

func TestScanCarriesTheRequestThePageAndErrors(t *testing.T) {
	t.Parallel()
	want := ScanRequest{Partition: 3, From: []byte{0, 0xff}, Until: 9, Prefix: []byte("p"), Values: true, Limit: 7, Bytes: 8}
	page := samplePage()
	var got ScanRequest
	var fault error
	addr := serve(t, ServerConfig{}, &fakeNode{scan: func(_ context.Context, req ScanRequest) (ScanPage, error) {
		got = req
		return page, fault
	}}, nil)
	c := dialled(t, ClientConfig{}, addr)
	answer, err := c.Scan(within(t, testPatience), want)
	if err != nil || !reflect.DeepEqual(answer, page) {
		t.Errorf("Scan = %+v, %v; want %+v", answer, err, page)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("request %+v, want %+v", got, want)
	}
	fault = fmt.Errorf("scan: %w", kv.ErrFull)
	if _, err := c.Scan(within(t, testPatience), want); !errors.Is(err, kv.ErrFull) {
		t.Errorf("Scan of a failing store = %v, want ErrFull", err)
	}
}

func TestShutdownWaitsForRunningCallsUpToTheDrainTime(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		work time.Duration
		want error
		took time.Duration
	}{
		{"in time", defaultDrain / 2, nil, defaultDrain / 2},
		{"too late", time.Hour, ErrUnavailable, defaultDrain},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := newPipes()
				work := func(ctx context.Context) {
					select {
					case <-time.After(tc.work):
					case <-ctx.Done():
					}
				}
				stop := serveOn(t, p, ServerConfig{}, &fakeNode{
					serve: func(ctx context.Context, call *Call) { work(ctx); call.Results[0].Err = ctx.Err() },
					scan:  func(ctx context.Context, _ ScanRequest) (ScanPage, error) { work(ctx); return ScanPage{}, ctx.Err() },
				}, Answers{
					"question": jsonless(func(ctx context.Context, _ []byte) (any, error) { work(ctx); return nil, ctx.Err() }),
				})
				c := dialled(t, ClientConfig{Dial: p.dial}, "server:1")
				ctx := within(t, 24*time.Hour)
				ended := make(chan error, 1)
				for how, contact := range contacts {
					go func() {
						err := contact(ctx, c)
						if !errors.Is(err, tc.want) {
							t.Errorf("%s: %v, want %v", how, err, tc.want)
						}
						ended <- err
					}()
				}
				synctest.Wait() // all are served
				begin := time.Now()
				stop()
				if took := time.Since(begin); took < tc.took || took > tc.took+time.Second {
					t.Errorf("Serve ends after %v, want %v", took, tc.took)
				}
				for range contacts {
					<-ended
				}
				if err := c.Do(ctx, callOf(Reads, get("k"))); !errors.Is(err, ErrUnavailable) {
					t.Errorf("Do after the shutdown = %v, want ErrUnavailable", err)
				}
			})
		})
	}
}

func TestServeReportsAFailingListener(t *testing.T) {
	t.Parallel()
	l := listen(t, "127.0.0.1:0")
	l.Close()
	if err := NewServer(ServerConfig{Self: named("server")}, &fakeNode{}).Serve(t.Context(), l); err == nil {
		t.Error("Serve returns nil on a closed listener")
	}
}

func TestGarbageDoesNotFillTheLog(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer // guarded by the logger, until the server has ended
	l := listen(t, "127.0.0.1:0")
	stop := serveOn(t, l, ServerConfig{
		Self:   knowing("server", "s3cret"),
		Logger: hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Info}),
	}, &fakeNode{}, nil)
	for i := range 200 {
		for _, garbage := range []string{
			"\x16\x03\x01\x00\x05hello", "GET / HTTP/1.1\r\n\r\n", "GET " + pathStream + " HTTP/1.1\r\nHost: x\r\nUpgrade: " + protocol + "\r\nConnection: close\r\n\r\n",
			"GET " + pathProof + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "POST " + pathAsk + "x HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n",
			"GET " + pathHello + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\nThunderdb-Challenge: " + strconv.Itoa(i) + "\r\n\r\n",
			"GET " + pathHello + " HTTP/1.1\r\nHost: x\r\nThunderdb-Challenge: " + newChallenge() + "\r\n\r\n",
		} {
			conn, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(conn, garbage)
			_ = conn.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}
	stop()
	if lines := bytes.Count(log.Bytes(), []byte("\n")); lines > 10 {
		t.Errorf("the server logged %d lines, want at most 10:\n%.2000s", lines, &log)
	}
}
