package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/thunderdb/thunderdb/client"
)

// The settings that docs/reference/sentinel.md gives Go clients of a DNS name.
const (
	namedAddr        = "db:6379"
	namedDialTimeout = 3 * time.Second
	namedReadTimeout = 3 * time.Second
)

// newJobWriter returns the Go application of a name, with the manual's settings.
func newJobWriter(name string) jobWriter {
	nodes := sentinelAddrs("8080")
	switch name {
	case "Go":
		return putJobWriter(newOwnClient(client.Options{}, nodes), 2*time.Second)
	case "Go first program":
		return putJobWriter(newOwnClient(client.Options{Timeout: 2 * time.Second}, nodes), time.Minute)
	case "Go owner routing":
		return putJobWriter(newOwnClient(client.Options{RouteToOwner: true}, nodes), 2*time.Second)
	case "Go import":
		return importJobWriter(nodes)
	case "Go watch":
		return watchJobWriter(nodes)
	case "go-redis":
		return setJobWriter(newFailoverClient("26379"))
	case "go-redis cluster":
		return setJobWriter(redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: sentinelAddrs("7000"), Password: sentinelToken, MaxRetries: -1, MaxRedirects: -1,
			DialTimeout: time.Second, ReadTimeout: time.Second, DialerRetries: 1, ClusterStateReloadInterval: time.Second,
		}))
	case "go-redis DNS":
		return setJobWriter(redis.NewClient(&redis.Options{
			Addr: namedAddr, Password: sentinelToken, DialTimeout: namedDialTimeout, ReadTimeout: namedReadTimeout, MaxRetries: -1,
		}))
	case "asynq":
		return asynqJobWriter()
	case "rueidis":
		return rueidisSentinelJobWriter()
	case "rueidis cluster":
		dialer := net.Dialer{Timeout: time.Second, KeepAlive: time.Second}
		return rueidisJobWriter(rueidis.ClientOption{InitAddress: sentinelAddrs("7000"), Dialer: dialer, ConnWriteTimeout: time.Second})
	case "rueidis DNS":
		dialer := net.Dialer{Timeout: namedDialTimeout, KeepAlive: time.Second}
		return rueidisJobWriter(rueidis.ClientOption{InitAddress: []string{namedAddr}, Dialer: dialer, ConnWriteTimeout: namedReadTimeout})
	case "redigo DNS":
		return redigoJobWriter()
	}
	panic("unknown application " + name)
}

func newOwnClient(options client.Options, addrs []string) *client.Client {
	options.Token = sentinelToken
	db, err := options.New(addrs...)
	if err != nil {
		panic(err)
	}
	return db
}

func putJobWriter(db *client.Client, limit time.Duration) jobWriter {
	return func(job string) error {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		_, err := db.Put(ctx, os.Getenv(sentinelClientVar)+":"+job, nil)
		return err
	}
}

func importJobWriter(nodes []string) jobWriter {
	db := newOwnClient(client.Options{}, nodes)
	return func(job string) error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		totals, err := db.Import(ctx, client.Text, strings.NewReader("import:"+job+" 1\n"), nil)
		if err == nil && totals.Stored != 1 {
			return fmt.Errorf("the import stored nothing: %+v", totals)
		}
		return err
	}
}

// watchJobWriter completes a job once a watch has reported it. The watch starts at the first node, and the writes avoid it.
func watchJobWriter(nodes []string) jobWriter {
	const prefix = "Go watch:"
	reported := make(chan string, 1<<16)
	go func() {
		for event, err := range newOwnClient(client.Options{}, nodes).Watch(context.Background(), client.WatchOptions{Prefix: prefix, Initial: true}) {
			if err != nil {
				panic(err)
			}
			reported <- event.RawKey()
		}
	}()
	put := putJobWriter(newOwnClient(client.Options{}, nodes[1:]), 2*time.Second)
	return func(job string) error {
		if err := put(job); err != nil {
			return err
		}
		for key := range reported {
			if key == prefix+job {
				break
			}
		}
		return nil
	}
}

func setJobWriter(db redis.Cmdable) jobWriter {
	return func(job string) error { return db.Set(context.Background(), "go:"+job, 1, 0).Err() }
}

func redigoJobWriter() jobWriter {
	pool := &redigo.Pool{MaxIdle: 1, Dial: func() (redigo.Conn, error) {
		return redigo.Dial("tcp", namedAddr, redigo.DialPassword(sentinelToken),
			redigo.DialConnectTimeout(namedDialTimeout), redigo.DialReadTimeout(namedReadTimeout))
	}}
	return func(job string) error {
		conn := pool.Get()
		defer conn.Close()
		_, err := conn.Do("SET", "redigo:"+job, 1)
		return err
	}
}
