package command

import (
	"bytes"
	"slices"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// Use says how a traced job has used a key.
type Use uint8

// The uses, as bits. They are part of the peer protocol.
const (
	UseRead    Use = 1 << iota // by a read-only command
	UseChanged                 // in its value or TTL
)

// runTraced is runData that records the command's use of its keys, for client-side caching.
func (h *host) runTraced(cmd *Command, args [][]byte) (resp.Value, error) {
	var ks Keyspace = h
	if h.view != nil {
		ks = h.view
		h.view.db = h.db
	}
	keys := slices.Collect(cmd.Keys.Of(args))
	before := make([]*kv.Entry, len(keys))
	for i := 0; i < len(keys) && cmd.Access != Read; i++ {
		before[i] = ks.Get(keys[i])
	}
	reply, err := h.runData(cmd, args)
	if err != nil {
		return reply, err
	}
	for i, key := range keys {
		use := UseRead
		if cmd.Access != Read {
			use = UseChanged
			if sameContents(before[i], ks.Get(key)) {
				continue
			}
		}
		stored := string(h.db.Key(key))
		if h.uses[stored] == 0 {
			const useBytes = 64
			h.traced += useBytes + len(stored)
		}
		h.uses[stored] |= use
	}
	return reply, h.meter.Use(work.Reply, h.messageBytes())
}

func sameContents(a, b *kv.Entry) bool {
	if a == b {
		return true
	}
	bothExist := a != nil && b != nil
	return bothExist && a.Expires == b.Expires && bytes.Equal(a.Value, b.Value)
}
