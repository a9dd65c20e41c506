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
	"github.com/thunderdb/thunderdb/kv"
)

// These functions and their formats are part of the peer protocol.
const (
	// scriptFunction takes a header (quick, database, permissions, seed), the stored key, the client's
	// name and prefix, and then each step's arguments after its kind and their count.
	scriptFunction = "redis script"
	// commitFunction takes the digest of the expected entry, and then nothing to keep it, one empty
	// argument to delete it, or the new value, content type and expiry.
	commitFunction = "redis script commit"

	scriptHeaderBytes, stepHeaderBytes = 7, 5
	errScriptFormat                    = kv.Refusal("ERR the nodes disagree about the format of script requests; upgrade all nodes")
)

// The answers of both functions are any number of messages, and then one of the other items.
const (
	answerMessage   = 'm' // sharded, the lengths of channel and payload, then both
	answerDone      = 'd' // the replies
	answerRunAgain  = 'a'
	answerWrongKey  = 'k' // the stored key
	answerSecondKey = '2' // the details of the error

	messageHeaderBytes = 10
)

func scriptFunctions() map[string]kv.Func {
	return map[string]kv.Func{scriptFunction: newScriptEngine().apply, commitFunction: applyCommit, indexFunction: updateScriptIndex}
}

func flagByte(set bool) byte {
	if set {
		return 1
	}
	return 0
}

func (j *scriptJob) encode(quick bool) [][]byte {
	header := binary.BigEndian.AppendUint32([]byte{flagByte(quick), byte(j.db), byte(j.grant.Permissions)}, j.seed)
	args := append(make([][]byte, 0, 5+len(j.steps[0].args)), header, j.key, []byte(j.grant.Client), j.grant.Prefix)
	for _, step := range j.steps {
		args = append(append(args, binary.BigEndian.AppendUint32([]byte{byte(step.kind)}, uint32(len(step.args)))), step.args...)
	}
	return args
}

func decodeScriptJob(args [][]byte) (job *scriptJob, quick bool, err error) {
	if len(args) < 4 || len(args[0]) != scriptHeaderBytes {
		return nil, false, errScriptFormat
	}
	header := args[0]
	job = &scriptJob{
		key: args[1], db: namespace.ID(header[1]), seed: binary.BigEndian.Uint32(header[3:]),
		grant: &auth.Grant{Client: string(args[2]), Permissions: auth.Permission(header[2]), Prefix: args[3]},
	}
	for args = args[4:]; len(args) > 0; {
		if len(args[0]) != stepHeaderBytes {
			return nil, false, errScriptFormat
		}
		kind, n := stepKind(args[0][0]), int(binary.BigEndian.Uint32(args[0][1:]))
		known := (kind == stepScript || kind == stepReadOnlyScript) && n >= 2 || (kind == stepCommand || kind == stepError) && n >= 1
		if !known || n >= len(args) {
			return nil, false, errScriptFormat
		}
		job.steps, args = append(job.steps, scriptStep{kind, args[1 : 1+n]}), args[1+n:]
	}
	return job, header[0] != 0, nil
}

// apply is scriptFunction. Two evaluations can differ in the result of TIME and in whether they time
// out. That is safe, because a coordinator takes the entry and the answer from the same evaluation.
func (e *scriptEngine) apply(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	job, quick, err := decodeScriptJob(args)
	if err != nil {
		return nil, nil, err
	}
	limit := lockedScriptTime
	if quick {
		limit = quickScriptTime
	}
	next, outcome, err := e.run(job, old, now, &script.Budget{Quick: quick, Deadline: time.Now().Add(limit)})
	if err == nil {
		return next, outcome.encode(), nil
	}
	if key, wrong := errors.AsType[wrongKeyError](err); wrong {
		return old, append([]byte{answerWrongKey}, key...), nil
	}
	if errors.Is(err, ErrSecondKey) {
		return old, append([]byte{answerSecondKey}, err.Error()[len(ErrSecondKey):]...), nil
	}
	return old, []byte{answerRunAgain}, nil
}

func (o *scriptOutcome) encode() []byte {
	answer := make([]byte, 0, 1+len(o.replies))
	for i := range o.messages {
		m := &o.messages[i]
		answer = binary.BigEndian.AppendUint32(append(answer, answerMessage, flagByte(m.Blind)), uint32(len(m.Key)))
		answer = append(append(binary.BigEndian.AppendUint32(answer, uint32(len(m.Value))), m.Key...), m.Value...)
	}
	return append(append(answer, answerDone), o.replies...)
}

func decodeAnswer(answer []byte) (o scriptOutcome, err error) {
	for len(answer) > messageHeaderBytes && answer[0] == answerMessage {
		middle := messageHeaderBytes + int(binary.BigEndian.Uint32(answer[2:]))
		end := middle + int(binary.BigEndian.Uint32(answer[6:]))
		if end > len(answer) {
			break
		}
		message := kv.Entry{Key: answer[messageHeaderBytes:middle], Value: answer[middle:end]}
		o.messages, answer = append(o.messages, kv.Op{Verb: kv.Publish, Entry: message, Blind: answer[1] != 0}), answer[end:]
	}
	if len(answer) > 0 {
		switch answer[0] {
		case answerDone:
			o.replies = answer[1:]
			return o, nil
		case answerRunAgain:
			return o, errRunAgain
		case answerWrongKey:
			return o, wrongKeyError(answer[1:])
		case answerSecondKey:
			return o, fmt.Errorf("%w%s", ErrSecondKey, answer[1:])
		}
	}
	return o, resp.Error(errScriptFormat)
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
		return nil, nil, errScriptFormat
	}
	if !bytes.Equal(args[0], entryDigest(old)) {
		return old, []byte{answerRunAgain}, nil
	}
	return next, []byte{answerDone}, nil
}
