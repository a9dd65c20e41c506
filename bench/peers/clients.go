package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

// patience is how long a request may take.
const patience = 10 * time.Second

// client is one connection to one node. It gets several keys at once only where its system has
// pipelines.
type client interface {
	io.Closer
	// choose returns those of the keys that this node may be asked for.
	choose(keys []string) []string
	put(ctx context.Context, keys []string) error
	// get reads keys. It is an error if one does not have its value.
	get(ctx context.Context, keys []string) error
}

// anyKey is of clients whose node answers for all keys.
type anyKey struct{}

func (anyKey) choose(keys []string) []string { return keys }

func check(key string, got []byte, err error) error {
	if err == nil && string(got) != valueOf(key) {
		return fmt.Errorf("%s has the value %q", key, got)
	}
	return err
}

// respClient speaks Redis's protocol.
type respClient struct {
	redis.Conn
	anyKey
	write, read string // commands
	before      []any  // their arguments before the key
}

func connectRESP(c *cluster, node int) (*respClient, error) {
	conn, err := redis.Dial("tcp", c.addr(node, clientPort), redis.DialReadTimeout(patience))
	return &respClient{Conn: conn, write: "SET", read: "GET"}, err
}

func dialRedis(c *cluster, node int) (client, error) { return connectRESP(c, node) }

func dialOlric(c *cluster, node int) (client, error) {
	to, err := connectRESP(c, node)
	to.write, to.read, to.before = "DM.PUT", "DM.GET", []any{"m"}
	return to, err
}

func (c *respClient) put(_ context.Context, keys []string) error {
	for _, key := range keys {
		_ = c.Send(c.write, append(c.before, key, valueOf(key))...) // Do has its error
	}
	replies, err := redis.Values(c.Do(""))
	for _, reply := range replies {
		if refusal, ok := reply.(redis.Error); ok {
			return refusal
		}
	}
	return err
}

func (c *respClient) get(_ context.Context, keys []string) error {
	for _, key := range keys {
		_ = c.Send(c.read, append(c.before, key)...) // Do has its error
	}
	values, err := redis.ByteSlices(c.Do(""))
	for i, value := range values {
		err = check(keys[i], value, err)
	}
	return err
}

// slotClient asks a node of a Redis Cluster for its own keys alone, as cluster clients do.
type slotClient struct {
	*respClient
	first, end int // slots
}

func dialRedisCluster(c *cluster, node int) (client, error) {
	bounds := []int{0, 5461, 10923, redisc.HashSlots} // as redis-cli shares them among three
	to, err := connectRESP(c, node)
	return slotClient{to, bounds[node], bounds[node+1]}, err
}

func (c slotClient) choose(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		slot := redisc.Slot(key)
		return slot < c.first || slot >= c.end
	})
}

// ownerClient asks a node of ThunderDB for the keys that it owns alone, as slotClient does.
type ownerClient struct {
	client
	ring *thunder.Ring
	http string // the node's address
}

func dialOwner(c *cluster, node int) (client, error) { return atOwner(c, node, dialRedis) }

func dialHTTPOwner(c *cluster, node int) (client, error) { return atOwner(c, node, dialHTTP) }

func atOwner(c *cluster, node int, dial func(*cluster, int) (client, error)) (client, error) {
	if c.ring == nil {
		to, err := thunder.New(c.addr(0, httpPort))
		if err != nil {
			return nil, err
		}
		defer to.Close()
		if c.ring, err = to.Ring(context.Background()); err != nil {
			return nil, err
		}
	}
	to, err := dial(c, node)
	return ownerClient{to, c.ring, c.addr(node, httpPort)}, err
}

func (c ownerClient) choose(keys []string) []string {
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		owner := c.ring.Table[kv.Partition([]byte(key), c.ring.Partitions)][0]
		return c.ring.Members[owner].HTTP != c.http
	})
}

type httpClient struct {
	anyKey
	host     fasthttp.HostClient
	request  fasthttp.Request
	response fasthttp.Response
}

func dialHTTP(c *cluster, node int) (client, error) {
	return &httpClient{host: fasthttp.HostClient{Addr: c.addr(node, httpPort), ReadTimeout: patience}}, nil
}

func (c *httpClient) Close() error {
	c.host.CloseIdleConnections()
	return nil
}

func (c *httpClient) put(_ context.Context, keys []string) error {
	return c.do(fasthttp.MethodPut, keys[0], valueOf(keys[0]))
}

func (c *httpClient) get(_ context.Context, keys []string) error {
	err := c.do(fasthttp.MethodGet, keys[0], "")
	return check(keys[0], c.response.Body(), err)
}

func (c *httpClient) do(method, key, body string) error {
	c.request.Reset()
	c.request.Header.SetMethod(method)
	c.request.SetRequestURI("http://" + c.host.Addr + "/v1/kv/" + key)
	c.request.SetBodyString(body)
	err := c.host.Do(&c.request, &c.response)
	if err == nil && c.response.StatusCode()/100 != 2 {
		return fmt.Errorf("%s: %s", method, c.response.Body())
	}
	return err
}

type memcachedClient struct {
	*memcache.Client
	anyKey
}

func dialMemcached(c *cluster, node int) (client, error) {
	to := memcache.New(c.addr(node, clientPort))
	to.Timeout = patience
	return memcachedClient{Client: to}, nil
}

func (c memcachedClient) put(_ context.Context, keys []string) error {
	return c.Set(&memcache.Item{Key: keys[0], Value: []byte(valueOf(keys[0]))})
}

func (c memcachedClient) get(_ context.Context, keys []string) error {
	item, err := c.Get(keys[0])
	if err != nil {
		return err
	}
	return check(keys[0], item.Value, nil)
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
	if c.etcd == nil {
		c.etcd = map[int][]*etcdv3.Client{}
	}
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
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := c.Put(ctx, keys[0], valueOf(keys[0]))
	return err
}

func (c etcdClient) get(ctx context.Context, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found, err := c.Get(ctx, keys[0])
	if err != nil || len(found.Kvs) == 0 {
		return check(keys[0], nil, err)
	}
	return check(keys[0], found.Kvs[0].Value, nil)
}
