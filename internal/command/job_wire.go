package command

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// These functions and their formats are part of the peer protocol.
const (
	// scriptFunction takes an encoded job: a header, and then each step's arguments.
	scriptFunction = "redis script"
	// commitFunction takes the digest of the expected entry, and then nothing to keep it, one empty
	// argument to delete it, or the new value, content type and expiry.
	commitFunction = "redis script commit"

	errJobFormat = kv.Refusal("ERR the nodes disagree about the format of scripts and transactions; upgrade all nodes")
)

// The first byte of the answers of both functions and of jobProgram.
const (
	answerDone      = 'd' // then the replies, and any messages
	answerRunAgain  = 'a'
	answerWrongKey  = 'k' // then the stored key
	answerSecondKey = '2'
)

func scriptFunctions() map[string]kv.Func {
	return map[string]kv.Func{scriptFunction: newEngine().apply, commitFunction: applyCommit, indexFunction: updateScriptIndex}
}

func (j *job) encode() [][]byte {
	header := make(txn.Encoder, 0, 64)
	header.Bytes(j.key)
	header.Bool(j.quick)
	header.Bool(j.waits)
	header.Uint(uint64(j.seed))
	header.Text(j.grant.Client)
	header.Uint(uint64(j.grant.Permissions))
	header.Bytes(j.grant.Prefix)
	header.Int(len(j.watches))
	for _, w := range j.watches {
		header.Bytes(w.Key)
		header.Condition(w.Unchanged)
	}
	count := 1
	for _, s := range j.steps {
		header.Uint(uint64(s.kind))
		header.Uint(uint64(s.db))
		header.Int(len(s.args))
		count += len(s.args)
	}
	args := append(make([][]byte, 0, count), header)
	for _, s := range j.steps {
		args = append(args, s.args...)
	}
	return args
}

func decodeJob(args [][]byte) (*job, error) {
	if len(args) == 0 {
		return nil, errJobFormat
	}
	d := txn.Decode(args[0])
	j := &job{
		key: d.Bytes(), quick: d.Bool(), waits: d.Bool(), seed: uint32(d.Uint()),
		grant: &auth.Grant{Client: d.Text(), Permissions: auth.Permission(d.Uint()), Prefix: d.Bytes()},
	}
	for n := d.Count(); n > 0; n-- {
		w := Watch{d.Bytes(), d.Condition()}
		if j.watches = append(j.watches, w); w.Unchanged == nil {
			return nil, errJobFormat
		}
	}
	for args = args[1:]; d.More(); {
		kind, db, n := stepKind(d.Uint()), d.Uint(), d.Int()
		known := (kind == stepScript || kind == stepReadOnlyScript) && n >= 2 || (kind == stepCommand || kind == stepError) && n >= 1
		if !known || n > len(args) || db >= namespace.Databases {
			return nil, errJobFormat
		}
		j.steps, args = append(j.steps, step{kind, namespace.ID(db), args[:n:n]}), args[n:]
	}
	if d.Err() != nil {
		return nil, errJobFormat
	}
	return j, nil
}

// apply is scriptFunction. Two evaluations can differ in the result of TIME and in whether they time
// out. That is safe, because a coordinator takes the entry and the answer from the same evaluation.
func (e *engine) apply(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	j, err := decodeJob(args)
	if err != nil {
		return nil, nil, err
	}
	limit := lockedScriptTime
	if j.quick {
		limit = quickScriptTime
	}
	next, done, err := e.runOnKey(j, old, now, &script.Budget{Quick: j.quick, Deadline: time.Now().Add(limit)})
	if err == nil {
		return next, done.encode(), nil
	}
	if key, wrong := errors.AsType[wrongKeyError](err); wrong {
		return old, append([]byte{answerWrongKey}, key...), nil
	}
	if errors.Is(err, errSecondKey) {
		return old, []byte{answerSecondKey}, nil
	}
	return old, []byte{answerRunAgain}, nil
}

func (o *outcome) encode() []byte {
	answer := append(make(txn.Encoder, 0, 64), answerDone)
	answer.List(o.replies)
	for i := range o.messages {
		m := &o.messages[i]
		answer.Bool(m.Blind)
		answer.Bytes(m.Key)
		answer.Bytes(m.Value)
	}
	return answer
}

// decodeAnswer returns an outcome with the given number of replies.
func decodeAnswer(answer []byte, replies int) (o outcome, err error) {
	if len(answer) == 0 {
		return o, resp.Error(errJobFormat)
	}
	switch answer[0] {
	case answerRunAgain:
		return o, errRunAgain
	case answerWrongKey:
		return o, wrongKeyError(answer[1:])
	case answerSecondKey:
		return o, errSecondKey
	}
	d := txn.Decode(answer[1:])
	for o.replies = d.List(); d.More(); {
		o.messages = append(o.messages, kv.Op{Verb: kv.Publish, Blind: d.Bool(), Entry: kv.Entry{Key: d.Bytes(), Value: d.Bytes()}})
	}
	if answer[0] != answerDone || d.Err() != nil || len(o.replies) != replies {
		return outcome{}, resp.Error(errJobFormat)
	}
	return o, nil
}

// entryDigest covers all that a script can observe. Unlike a version, it survives a repair.
func entryDigest(e *kv.Entry) []byte {
	if e == nil {
		return nil
	}
	h := sha256.New()
	fmt.Fprintf(h, "%d %q ", e.Expires, e.ContentType)
	h.Write(e.Value)
	return h.Sum(nil)
}

func encodeCommit(old, next *kv.Entry) [][]byte {
	switch next {
	case old:
		return [][]byte{entryDigest(old)}
	case nil:
		return [][]byte{entryDigest(old), nil}
	}
	return [][]byte{entryDigest(old), next.Value, []byte(next.ContentType), binary.BigEndian.AppendUint64(nil, uint64(next.Expires))}
}

// applyCommit is commitFunction.
func applyCommit(old *kv.Entry, args [][]byte, _ int64) (next *kv.Entry, answer []byte, err error) {
	switch {
	case len(args) == 1:
		next = old
	case len(args) == 4 && len(args[3]) == 8:
		next = &kv.Entry{Value: args[1], ContentType: string(args[2]), Expires: int64(binary.BigEndian.Uint64(args[3]))}
	case len(args) != 2:
		return nil, nil, errJobFormat
	}
	if !bytes.Equal(args[0], entryDigest(old)) {
		return old, []byte{answerRunAgain}, nil
	}
	return next, new(outcome).encode(), nil
}
