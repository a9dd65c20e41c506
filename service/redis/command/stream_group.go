package command

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

const errGroupNeedsKey = resp.Error("ERR The XGROUP subcommand requires the key to exist. " +
	"Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")

func noKeyOrGroup(key, group []byte) resp.Error {
	return resp.Error(fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", key, group))
}

// openSubcommandGroup opens the key and group that follow a subcommand of XGROUP or XINFO.
func openSubcommandGroup(ks Keyspace, args [][]byte, missingKey error) (streamKey, error) {
	s, err := openExisting(ks, args[2], missingKey)
	if err != nil {
		return s, err
	}
	if _, ok := s.Group(args[3]); !ok {
		return s, resp.Error(fmt.Sprintf("NOGROUP No such consumer group '%s' for key name '%s'", args[3], args[2]))
	}
	return s, nil
}

// touch records a consumer's attempt to read or claim entries, which creates the consumer if necessary.
func (s streamKey) touch(ks Keyspace, group, consumer []byte, succeeded bool) {
	if ks.events() != nil {
		if _, exists := s.Consumer(group, consumer); !exists {
			note(ks, notify.Stream, "xgroup-createconsumer", s.object.key)
		}
	}
	s.Touch(group, consumer, ks.Now(), succeeded)
}

// groupOptions are those of XGROUP CREATE and SETID.
type groupOptions struct {
	makeStream  bool
	entriesRead int64
}

func parseGroupOptions(args [][]byte, create bool) (o groupOptions, err error) {
	o.entriesRead = stream.Unknown
	for i := 5; i < len(args) && err == nil; i++ {
		switch {
		case create && isOption(args[i], "MKSTREAM"):
			o.makeStream = true
		case i+1 < len(args) && isOption(args[i], "ENTRIESREAD"):
			i++
			if o.entriesRead, err = ParseInt(args[i]); o.entriesRead < stream.Unknown {
				err = resp.Error("ERR value for ENTRIESREAD must be positive or -1")
			}
		default:
			err = subcommandSyntaxError("XGROUP", args)
		}
	}
	return o, err
}

func xGroupCreate(ks Keyspace, args [][]byte) (resp.Value, error) {
	o, err := parseGroupOptions(args, true)
	if err != nil {
		return resp.Null(), err
	}
	s, err := openStream(ks, args[2])
	switch {
	case err != nil:
		return resp.Null(), err
	case !s.exists && !o.makeStream:
		return resp.Null(), errGroupNeedsKey
	case len(args) > 8:
		return resp.Null(), subcommandSyntaxError("XGROUP", args)
	}
	id := s.LastID
	if string(args[4]) != "$" {
		if id, err = parseID(args[4]); err != nil {
			return resp.Null(), err
		}
	}
	if _, ok := s.Group(args[3]); ok {
		return resp.Null(), resp.Error("BUSYGROUP Consumer Group name already exists")
	}
	s.Put(stream.Group{Name: args[3], LastID: id, EntriesRead: o.entriesRead})
	s.save(ks)
	return resp.OK(), nil
}

func xGroupSetID(ks Keyspace, args [][]byte) (resp.Value, error) {
	o, err := parseGroupOptions(args, false)
	if err != nil {
		return resp.Null(), err
	}
	s, err := openSubcommandGroup(ks, args, errGroupNeedsKey)
	if err != nil {
		return resp.Null(), err
	}
	if len(args) > 7 {
		return resp.Null(), subcommandSyntaxError("XGROUP", args)
	}
	var id stream.ID
	switch string(args[4]) {
	case "-":
	case "+":
		id = stream.MaxID
	case "$":
		id = s.LastID
	default:
		if id, err = parseID(args[4]); err != nil {
			return resp.Null(), err
		}
	}
	s.Put(stream.Group{Name: args[3], LastID: id, EntriesRead: o.entriesRead})
	s.save(ks)
	return resp.OK(), nil
}

func xGroupDestroy(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openExisting(ks, args[2], errGroupNeedsKey)
	if err != nil {
		return resp.Null(), err
	}
	existed := s.DeleteGroup(args[3])
	s.save(ks)
	return resp.Bool(existed), nil
}

func xGroupCreateConsumer(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openSubcommandGroup(ks, args, errGroupNeedsKey)
	if err != nil {
		return resp.Null(), err
	}
	_, existed := s.Consumer(args[3], args[4])
	if !existed {
		s.Touch(args[3], args[4], ks.Now(), false)
		s.save(ks)
	}
	return resp.Bool(!existed), nil
}

func xGroupDelConsumer(ks Keyspace, args [][]byte) (resp.Value, error) {
	s, err := openSubcommandGroup(ks, args, errGroupNeedsKey)
	if err != nil {
		return resp.Null(), err
	}
	pending := s.DeleteConsumer(args[3], args[4])
	s.save(ks)
	return resp.Int(pending), nil
}
