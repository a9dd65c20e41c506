package migrate

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

const (
	scanCount = 1000
	// The server buffers the replies of a pipeline, so the pipeline's length follows the size of the values.
	maxPipeline   = 256
	pipelineBytes = 8 << 20
	// maxRequestBytes fits socket buffers, so a server that stops reading while it writes cannot deadlock.
	maxRequestBytes = 32 << 10

	// The replies of PTTL and PEXPIRETIME.
	ttlNone    = -1
	ttlMissing = -2
)

// scanner copies the keys of one server.
type scanner struct {
	*conn
	visit    func(*rdb.Item) error
	db       int
	relative bool // the server lacks PEXPIRETIME
	pipeline int  // keys
}

func (s *scanner) run(databases []int) error {
	_, err := s.do("PEXPIRETIME", "probe")
	refusal, refused := errors.AsType[replyError](err)
	if err != nil && !refused {
		return err
	}
	s.relative = refused && !refusal.has("MOVED")
	s.pipeline = 1
	for _, s.db = range databases {
		if err := s.selectDB(s.db); err != nil {
			return err
		}
		if err := s.scan(); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) scan() error {
	for cursor := "0"; ; {
		page, err := s.do("SCAN", cursor, "COUNT", strconv.Itoa(scanCount))
		if refusal, _ := errors.AsType[replyError](err); refusal.forbidsCommand() {
			return adviseSnapshot(err)
		}
		if err == nil && len(page.items) != 2 {
			err = errNotRESP
		}
		for keys := page.at(1).items; len(keys) > 0 && err == nil; {
			keys, err = s.fetch(keys)
		}
		cursor = page.at(0).text
		if err != nil || cursor == "0" {
			return err
		}
	}
}

func adviseSnapshot(err error) error {
	return fmt.Errorf("%w; allow SCAN, DUMP and PTTL, or import an RDB file instead", err)
}

// fetch visits the first of keys in one pipeline, and returns the others.
func (s *scanner) fetch(keys []reply) (rest []reply, err error) {
	ttlCommand := "PEXPIRETIME"
	base := int64(0)
	if s.relative {
		ttlCommand = "PTTL"
		base = time.Now().UnixMilli()
	}
	n := 0
	for bytes := 0; n < min(len(keys), s.pipeline) && bytes < maxRequestBytes; n++ {
		s.send(ttlCommand, keys[n].text)
		s.send("DUMP", keys[n].text)
		bytes += 2*len(keys[n].text) + 64
	}
	if err := s.out.Flush(); err != nil {
		return nil, err
	}
	largest := int64(1)
	for _, key := range keys[:n] {
		size, err := s.receive(&rdb.Item{DB: s.db, Key: []byte(key.text)}, base)
		if err != nil {
			return nil, err
		}
		largest = max(largest, size)
	}
	s.pipeline = int(max(1, min(pipelineBytes/largest, int64(2*s.pipeline), maxPipeline)))
	return keys[n:], nil
}

// receive reads the replies about a key, visits it, and returns the size of its payload.
func (s *scanner) receive(item *rdb.Item, base int64) (size int64, err error) {
	ttl, ttlErr := s.expect(':')
	refusal, refused := errors.AsType[replyError](ttlErr)
	if ttlErr != nil && !refused {
		return 0, ttlErr
	}
	size, err = s.expect('$')
	body := &io.LimitedReader{R: s.in, N: size}
	present := err == nil && size >= 0
	if dumpRefusal, ok := errors.AsType[replyError](err); ok {
		refusal = dumpRefusal
		refused = true
	} else if err != nil {
		return 0, err
	}
	switch {
	case refusal.forbidsCommand():
		return 0, adviseSnapshot(refusal)
	case refusal.unavailable():
		return 0, refusal
	case refused:
		item.Value = rdb.Rejected(refusal.Error())
		item.Withheld = true
	case !present || ttl == ttlMissing:
		item.Expires = 1
	case ttl != ttlNone:
		item.Expires = max(1, base+ttl)
		fallthrough
	default:
		item.Value = rdb.OpenPayload(body, size, nil)
	}
	err = s.visit(item)
	if _, damaged := errors.AsType[*rdb.FormatError](err); present && (err == nil || damaged) { // that concerns only this key
		err = s.finishBulk(body.N)
	}
	return size, err
}
