package rediskv

import (
	"context"
	"errors"

	"github.com/gomodule/redigo/redis"
)

// LoadMeta implements [kv.Metadata].
func (s *Store) LoadMeta(ctx context.Context, name string) ([]byte, error) {
	var data []byte
	err := s.do(ctx, "load metadata", func(ctx context.Context) (err error) {
		data, err = redis.Bytes(s.client.do(ctx, "HGET", s.layout.root+"meta", name))
		if errors.Is(err, redis.ErrNil) {
			err = s.missingMeta(ctx)
		}
		return err
	})
	return data, err
}

// missingMeta returns the error for metadata that was not found. That is redis.ErrNil if the store still
// holds the lease, and otherwise errUnguarded, because the server may have been flushed.
func (s *Store) missingMeta(ctx context.Context) error {
	holder, err := redis.String(s.client.do(ctx, "GET", s.layout.root+"lease"))
	hasOtherHolder := err == nil && holder != s.lease.holder
	if errors.Is(err, redis.ErrNil) || hasOtherHolder {
		return errUnguarded
	}
	if err != nil {
		return err
	}
	return redis.ErrNil
}

// SaveMeta implements [kv.Metadata].
func (s *Store) SaveMeta(ctx context.Context, name string, data []byte) error {
	keys := []string{s.layout.root + "meta", s.layout.root + "lease"} // Both keys are in the same slot.
	return s.do(ctx, "save metadata", func(ctx context.Context) error {
		_, err := s.client.run(ctx, s.scripts.save, keys, s.lease.holder, name, data)
		return err
	})
}
