package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

const requestTimeout = 10 * time.Second

// client is one connection to one node. It is given several keys at once only if its system has pipelines.
type client interface {
	io.Closer
	// choose returns the keys that this node may be asked for.
	choose(keys []string) []string
	put(ctx context.Context, keys []string) error
	// get reads keys. It is an error if one does not have its value.
	get(ctx context.Context, keys []string) error
}

type dialer func(c *cluster, node int) (client, error)

// anyKey is embedded in clients whose node serves all keys.
type anyKey struct{}

func (anyKey) choose(keys []string) []string { return keys }

func check(key string, got []byte, err error) error {
	if err == nil && string(got) != valueOf(key) {
		return fmt.Errorf("%s has the value %q", key, got)
	}
	return err
}

// args is a Redis command with its arguments.
type args []any

// respClient speaks the Redis protocol.
type respClient struct {
	redis.Conn
	anyKey
}

func connectRESP(c *cluster, node int) (*respClient, error) {
	conn, err := redis.Dial("tcp", c.addr(node, clientPort), redis.DialReadTimeout(requestTimeout))
	return &respClient{Conn: conn}, err
}

// withRESP connects to the first node for use.
func (c *cluster) withRESP(use func(*respClient) error) error {
	return withConnections(c, 1, 1, connectRESP, func(all []*respClient) error { return use(all[0]) })
}

func dialRedis(c *cluster, node int) (client, error) { return connectRESP(c, node) }

// pipeline sends commands after any that are buffered, and returns the first error.
func (c *respClient) pipeline(commands ...args) error {
	for _, command := range commands {
		_ = c.Send(command[0].(string), command[1:]...) // Do returns its error
	}
	replies, err := redis.Values(c.Do(""))
	for _, reply := range replies {
		if refusal, ok := reply.(redis.Error); ok {
			return refusal
		}
	}
	return err
}

func (c *respClient) put(_ context.Context, keys []string) error {
	for _, key := range keys {
		_ = c.Send("SET", key, valueOf(key)) // pipeline returns its error
	}
	return c.pipeline()
}

func (c *respClient) get(_ context.Context, keys []string) error {
	for _, key := range keys {
		_ = c.Send("GET", key) // Do returns its error
	}
	values, err := redis.ByteSlices(c.Do(""))
	for i, value := range values {
		err = check(keys[i], value, err)
	}
	return err
}

// routedClient asks a node only for the keys that it owns, as cluster clients do.
type routedClient struct {
	client
	owns func(key string) bool
}

func (c routedClient) choose(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !c.owns(key) })
}

// atOwner routes the clients of ThunderDB by its ring.
func atOwner(dial dialer) dialer {
	return func(c *cluster, node int) (client, error) {
		if c.ring == nil {
			db, err := thunder.New(c.addr(0, httpPort))
			if err != nil {
				return nil, err
			}
			defer db.Close()
			if c.ring, err = db.Ring(context.Background()); err != nil {
				return nil, err
			}
		}
		to, err := dial(c, node)
		addr := c.addr(node, httpPort)
		return routedClient{to, func(key string) bool {
			return c.ring.Members[c.ring.Table[kv.Partition([]byte(key), c.ring.Partitions)][0]].HTTP == addr
		}}, err
	}
}

type httpClient struct {
	anyKey
	host     fasthttp.HostClient
	request  fasthttp.Request
	response fasthttp.Response
}

func dialHTTP(c *cluster, node int) (client, error) {
	return &httpClient{host: fasthttp.HostClient{Addr: c.addr(node, httpPort), ReadTimeout: requestTimeout}}, nil
}

func (c *httpClient) Close() error {
	c.host.CloseIdleConnections()
	return nil
}

func (c *httpClient) put(_ context.Context, keys []string) error {
	return c.do(fasthttp.MethodPut, "/v1/kv/"+keys[0], valueOf(keys[0]))
}

func (c *httpClient) get(_ context.Context, keys []string) error {
	err := c.do(fasthttp.MethodGet, "/v1/kv/"+keys[0], "")
	return check(keys[0], c.response.Body(), err)
}

// do sends a request that must succeed.
func (c *httpClient) do(method, path, body string) error {
	c.begin(method, path, body)
	err := c.host.Do(&c.request, &c.response)
	if err == nil && c.response.StatusCode()/100 != 2 {
		return fmt.Errorf("%s %s: %s", method, path, c.response.Body())
	}
	return err
}

// begin replaces the request, to which the caller may add headers.
func (c *httpClient) begin(method, path, body string) {
	c.request.Reset()
	c.request.Header.SetMethod(method)
	c.request.SetRequestURI("http://" + c.host.Addr + path)
	c.request.SetBodyString(body)
}

// expect sends the request. It is an error if the response has another status.
func (c *httpClient) expect(status int) error {
	err := c.host.Do(&c.request, &c.response)
	if err == nil && c.response.StatusCode() != status {
		return fmt.Errorf("%s %s: got the status %d, want %d: %s",
			c.request.Header.Method(), c.request.URI().Path(), c.response.StatusCode(), status, c.response.Body())
	}
	return err
}

// etcdClient speaks gRPC. Its reads are linearizable.
type etcdClient struct {
	*etcdv3.Client
	anyKey
}

func connectEtcd(c *cluster, node int) (*etcdv3.Client, error) {
	return etcdv3.New(etcdv3.Config{Endpoints: []string{c.addr(node, clientPort)}, Logger: zap.NewNop()})
}

// etcdConnections are shared by all callers. With a connection each, gRPC cannot combine their
// requests into fewer system calls, and etcd is much slower.
const etcdConnections = 12

func dialEtcd(c *cluster, node int) (client, error) {
	if len(c.etcd[node]) < etcdConnections/c.nodes {
		to, err := connectEtcd(c, node)
		if err != nil {
			return nil, err
		}
		c.etcd[node] = append(c.etcd[node], to)
	}
	c.etcd[node] = append(c.etcd[node][1:], c.etcd[node][0])
	return etcdClient{Client: c.etcd[node][0]}, nil
}

// Close leaves the shared connection to the cluster.
func (etcdClient) Close() error { return nil }

func (c etcdClient) put(ctx context.Context, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.Put(ctx, keys[0], valueOf(keys[0]))
	return err
}

func (c etcdClient) get(ctx context.Context, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	found, err := c.Get(ctx, keys[0])
	if err != nil || len(found.Kvs) == 0 {
		return check(keys[0], nil, err)
	}
	return check(keys[0], found.Kvs[0].Value, nil)
}

func inMulti(commands []args) []args {
	return slices.Concat([]args{{"MULTI"}}, commands, []args{{"EXEC"}})
}
