package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// This file has the samples of clusters whose three nodes keep their stores on one Redis or Memcached server.

// startServer starts the server of a sample's stores, and returns its URL. That is empty for disk stores.
func (s *sample) startServer() string {
	switch s.kind {
	case "redis":
		return "redis://" + s.startRedis()
	case "memcached":
		return "memcached://" + s.replayMemcached()
	}
	return ""
}

// startRedis returns the address of a server that loads and saves the sample's dump.rdb.
func (s *sample) startRedis() string {
	return testenv.Redis("--dir", s.dir, "--rdbcompression", "no").Start(s.t).Addr
}

func writeRedisCluster(s *sample) {
	addr := s.startRedis()
	nodes := s.startRelease(s.nodes(3, "redis://"+addr))
	s.fillCluster(nodes[0])
	s.stopUnevenly(nodes)
	c := testenv.NewRedisClient(&redis.Options{Addr: addr})
	defer c.Close()
	doRedis(s.t, c, "SAVE")
}

// memcachedDump is the file items.json of a sample.
type memcachedDump struct {
	Addr  string
	Items []memcachedItem
}

type memcachedItem struct {
	Key, Value []byte
	Flags      uint32
}

// startMemcached returns the address of an empty server, and a connection to it.
func (s *sample) startMemcached() (addr string, conn net.Conn, replies *bufio.Reader) {
	addr = testenv.Memcached().Start(s.t).Addr
	conn, err := net.Dial("tcp", addr)
	s.must(err)
	s.t.Cleanup(func() { conn.Close() })
	return addr, conn, bufio.NewReader(conn)
}

func (s *sample) readLine(replies *bufio.Reader) string {
	line, err := replies.ReadString('\n')
	s.must(err)
	return strings.TrimRight(line, "\r\n")
}

func writeMemcachedCluster(s *sample) {
	addr, conn, replies := s.startMemcached()
	nodes := s.startRelease(s.nodes(3, "memcached://"+addr))
	s.fillCluster(nodes[0])
	s.stopUnevenly(nodes)

	dump := memcachedDump{Addr: addr}
	fmt.Fprint(conn, "lru_crawler metadump hash\r\n")
	for line := s.readLine(replies); line != "END"; line = s.readLine(replies) {
		var escaped string
		_, err := fmt.Sscanf(line, "key=%s exp=-1", &escaped) // Only leases expire, and the nodes have released theirs.
		s.must(err)
		key, err := url.PathUnescape(escaped)
		s.must(err)
		dump.Items = append(dump.Items, memcachedItem{Key: []byte(key)})
	}
	for i := range dump.Items {
		item := &dump.Items[i]
		fmt.Fprintf(conn, "mg %s f v\r\n", item.Key)
		var size int
		_, err := fmt.Sscanf(s.readLine(replies), "VA %d f%d", &size, &item.Flags)
		s.must(err)
		item.Value = make([]byte, size)
		_, err = io.ReadFull(replies, item.Value)
		s.must(err)
		s.readLine(replies)
	}
	s.saveJSON("items.json", dump)
}

// replayMemcached returns the address of a server with the sample's items.
func (s *sample) replayMemcached() string {
	var dump memcachedDump
	s.loadJSON("items.json", &dump)
	addr, conn, replies := s.startMemcached()
	for _, item := range dump.Items {
		// A store's record names its server, and the store refuses any other.
		value := bytes.ReplaceAll(item.Value, []byte(dump.Addr), []byte(addr))
		fmt.Fprintf(conn, "set %s %d 0 %d\r\n%s\r\n", item.Key, item.Flags, len(value), value)
		if reply := s.readLine(replies); reply != "STORED" {
			s.t.Fatalf("set %q: %s", item.Key, reply)
		}
	}
	return addr
}
