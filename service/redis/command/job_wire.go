package command

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/script"
	"github.com/thunderdb/thunderdb/service/redis/scriptstore"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// These functions and their formats are part of the peer protocol.
const (
	// scriptFunction takes an encoded job: a header, and then each step's arguments.
	scriptFunction = "redis script"
	// commitFunction takes the digest of the expected entry, and then nothing to keep it, one empty
	// argument to delete it, or the new value, content type and expiry.
	commitFunction = "redis script commit"

	errJobFormat = kv.Refusal("ERR the nodes disagree about the format of scripts and transactions; upgrade all nodes")
	// ErrJobFormat is the error reply of a node that is too old for a request. Nothing was changed.
	ErrJobFormat = resp.Error(errJobFormat)
)

// The first byte of the answers of both functions and of jobProgram.
const (
	answerDone      = 'd' // then the replies, and any messages
	answerRunAgain  = 'a'
	answerWrongKey  = 'k' // then the stored key
	answerSecondKey = '2'
)

// The items that follow the replies of an answer start with whether they are a sharded message, or with one of these.
const (
	eventsMessage = 2 // keyspace events
	useItem       = 3 // a Use and a stored key
	idItem        = 4 // the ID of the messages; see publication.go
)

// tracedMark stands among the steps of a traced job.
const tracedMark = 't'

// slotsMark stands among the steps of a job, and is followed by its Slots.
const slotsMark = 'h'

func scriptFunctions(bus *notify.Bus, l limit) map[string]kv.Func {
	e := NewEngine()
	e.Notifications = bus
	apply := func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		return e.apply(l, old, args, now)
	}
	return map[string]kv.Func{scriptFunction: apply, commitFunction: applyCommit, scriptstore.IndexFunction: scriptstore.UpdateIndex}
}

// Request returns the request that runs the job at the executor. Its answer is for DecodeAnswer.
func (j *Job) Request() txn.Request {
	if j.Flushes() {
		return txn.Request{Program: flushingProgram, Args: j.encode()}
	}
	var groups txn.Groups
	j.addGroups(&groups)
	return txn.Request{Program: jobProgram, Args: j.encode(), Group: groups.Common(), Script: scriptHash(j.Steps)}
}

// scriptHash returns a hash of the first script among steps, or 0.
func scriptHash(steps []Step) uint32 {
	for i := range steps {
		if step := &steps[i]; step.Kind == StepScript || step.Kind == StepReadOnlyScript {
			return max(1, crc32.ChecksumIEEE(step.Args[0]))
		}
	}
	return 0
}

func (j *Job) addGroups(groups *txn.Groups) {
	for _, w := range j.Watches {
		groups.Add(txn.GroupOf(namespace.Split(w.Key)))
	}
	declared := len(j.Watches) > 0
	for db, key := range j.DeclaredKeys() {
		groups.Add(txn.GroupOf(db, key))
		declared = true
		if groups.Common() == 0 {
			return
		}
	}
	if declared {
		return
	}
	switch {
	case j.Key != nil:
		groups.Add(txn.GroupOf(namespace.Split(j.Key)))
	case len(j.Steps) > 0:
		groups.Add(txn.GroupOf(j.Steps[0].DB, nil))
	}
}

// Sequence returns the request that runs jobs in order; see txn.Sequence.
func Sequence(jobs []Job) txn.Request {
	parts := make([][][]byte, len(jobs))
	var groups txn.Groups
	var script uint32
	for i := range jobs {
		script = cmp.Or(script, scriptHash(jobs[i].Steps))
		parts[i] = jobs[i].encode()
		jobs[i].addGroups(&groups)
	}
	req := txn.Sequence(jobProgram, parts)
	req.Group = groups.Common()
	req.Script = script
	return req
}

// Update returns the operation that runs the job at the coordinator of j.Key. Its answer is for DecodeAnswer.
func (j *Job) Update() kv.Op { return updateOp(j.Key, scriptFunction, j.encode()) }

// Commit returns the operation that replaces a key's entry if that is still old. Its answer is for
// DecodeAnswer, and has no replies. If there are messages to queue, next must differ from old.
func Commit(key []byte, old, next *kv.Entry, messages ...kv.Op) kv.Op {
	args := encodeCommit(old, next)
	if len(messages) > 0 {
		args = append(args, encodeMessages(messages))
	}
	return updateOp(key, commitFunction, args)
}

func updateOp(key []byte, function string, args [][]byte) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: key}, Change: &kv.Change{Func: function, Args: args}}
}

// Declined reports whether an operation is an Update or Commit that has left its key unchanged, because
// the job must run again or elsewhere.
func Declined(op *kv.Op, r *kv.Result) bool {
	ofJob := op.Change != nil && (op.Change.Func == scriptFunction || op.Change.Func == commitFunction)
	return ofJob && r.Err == nil && !bytes.HasPrefix(r.Entry.Value, []byte{answerDone})
}

func (j *Job) encode() [][]byte {
	header := make(txn.Encoder, 0, 64)
	header.Bytes(j.Key)
	header.Bool(j.Quick)
	header.Bool(j.Waits)
	header.Uint(uint64(j.Seed))
	header.Text(j.Grant.Client)
	header.Uint(uint64(j.Grant.Permissions))
	header.Bytes(j.Grant.Prefix)
	header.Int(len(j.Watches))
	for _, w := range j.Watches {
		header.Bytes(w.Key)
		header.Condition(w.Unchanged)
	}
	if j.Traced {
		header.Uint(tracedMark)
	}
	if !j.Slots.IsZero() {
		header.Uint(slotsMark)
		header.Int(j.Slots.Index)
		header.Int(j.Slots.Parts)
	}
	count := 2 // the header and the attached messages
	for _, s := range j.Steps {
		header.Uint(uint64(s.Kind))
		header.Uint(uint64(s.DB))
		header.Int(len(s.Args))
		count += len(s.Args)
	}
	args := append(make([][]byte, 0, count), header)
	for _, s := range j.Steps {
		args = append(args, s.Args...)
	}
	if j.Ordered {
		args = append(args, encodeMessages(j.Attached))
	}
	return args
}

func decodeJob(args [][]byte) (*Job, error) {
	if len(args) == 0 {
		return nil, errJobFormat
	}
	d := txn.Decode(args[0])
	j := &Job{
		Key: d.Bytes(), Quick: d.Bool(), Waits: d.Bool(), Seed: uint32(d.Uint()),
		Grant: &auth.Grant{Client: d.Text(), Permissions: auth.Permission(d.Uint()), Prefix: d.Bytes()},
	}
	if len(j.Grant.Prefix) == 0 {
		j.Grant.Prefix = nil // which permits requests on all keys
	}
	for n := d.Count(); n > 0; n-- {
		w := Watch{d.Bytes(), d.Condition()}
		j.Watches = append(j.Watches, w)
		if w.Unchanged == nil {
			return nil, errJobFormat
		}
	}
	for args = args[1:]; d.More(); {
		kind := StepKind(d.Uint())
		if kind == tracedMark {
			j.Traced = true
			continue
		}
		if kind == slotsMark {
			j.Slots = keyhash.SlotRange{Index: d.Int(), Parts: d.Int()}
			continue
		}
		db := d.Uint()
		n := d.Int()
		if !kind.accepts(n) || n > len(args) || db >= namespace.Databases {
			return nil, errJobFormat
		}
		j.Steps = append(j.Steps, Step{kind, namespace.ID(db), args[:n:n]})
		args = args[n:]
	}
	if d.Err() != nil {
		return nil, errJobFormat
	}
	if len(args) > 0 {
		j.Ordered = true
		j.Attached = decodeMessages(args[0])
	}
	return j, nil
}

// accepts reports whether the kind is known, and a step of it can have so many arguments.
func (k StepKind) accepts(args int) bool {
	switch k {
	case StepScript, StepReadOnlyScript:
		return args >= 2
	case StepCommand, StepError, StepFlushDB, StepFlushAll:
		return args >= 1
	}
	return false
}

// apply is scriptFunction. Two evaluations can differ in the result of TIME and in whether they time
// out. That is safe, because a coordinator takes the entry and the answer from the same evaluation.
func (e *Engine) apply(l limit, old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
	j, err := decodeJob(args)
	if err != nil {
		return nil, nil, err
	}
	allowed := LockedScriptTime
	if j.Quick {
		allowed = QuickScriptTime
	}
	l = l.beside(old, args)
	if !j.Quick { // few of these run at once
		l.bytes += 8 << 20
	}
	next, answer, err := e.RunOnKey(j, old, now, &script.Budget{Quick: j.Quick, Deadline: time.Now().Add(timelimit.Of(allowed)), Meter: &l})
	if err == nil {
		return next, answer, nil
	}
	if key, wrong := errors.AsType[WrongKeyError](err); wrong {
		return old, append([]byte{answerWrongKey}, key...), nil
	}
	if errors.Is(err, ErrSecondKey) || errors.Is(err, txn.ErrOutgrown) {
		return old, []byte{answerSecondKey}, nil
	}
	return old, []byte{answerRunAgain}, nil
}

// messages adds the items for messages to an answer.
func (w *answerWriter) messages(messages []kv.Op) {
	var header txn.Encoder
	for i := range messages {
		m := &messages[i]
		header = header[:0]
		if notify.HasEvents(m) {
			header.Uint(eventsMessage)
		} else {
			header.Bool(opkind.IsSharded(m))
			header.Bytes(m.Key)
		}
		header.Int(len(m.Value))
		w.Raw(header)
		w.Raw(m.Value)
	}
}

// uses adds the items for the keys of a traced job to an answer.
func (w *answerWriter) uses(uses map[string]Use) {
	var item txn.Encoder
	for key, use := range uses {
		item = item[:0]
		item.Uint(useItem)
		item.Uint(uint64(use))
		item.Text(key)
		w.Raw(item)
	}
}

// DecodeAnswer returns an outcome with the given number of replies.
func DecodeAnswer(answer []byte, replies int) (Outcome, error) {
	return DecodeParts(txn.Answer{Head: answer}, replies)
}

// DecodeParts is DecodeAnswer for an answer in parts. The outcome refers to them.
func DecodeParts(parts txn.Answer, replies int) (o Outcome, err error) {
	answer := parts.Head
	if len(answer) == 0 {
		return o, ErrJobFormat
	}
	switch answer[0] {
	case answerRunAgain:
		return o, ErrRunAgain
	case answerWrongKey:
		return o, WrongKeyError(answer[1:])
	case answerSecondKey:
		return o, ErrSecondKey
	}
	d := parts.Decode()
	d.Uint() // the first byte
	o.Replies = make([]resp.Value, d.Count())
	for i := range o.Replies {
		reply := d.Parts()
		o.Replies[i] = resp.EncodedParts(reply.Head, reply.Tail)
	}
	o.decodeItems(d)
	if answer[0] != answerDone || d.Err() != nil || len(o.Replies) != replies {
		return Outcome{}, ErrJobFormat
	}
	return o, nil
}

// decodeItems reads what follows the replies of an answer.
func (o *Outcome) decodeItems(d *txn.Decoder) {
	for d.More() {
		switch kind := d.Uint(); kind {
		case eventsMessage:
			o.Messages = append(o.Messages, notify.Message(d.Bytes()))
		case useItem:
			if o.Uses == nil {
				o.Uses = map[string]Use{}
			}
			use := Use(d.Uint())
			o.Uses[d.Text()] = use
		case idItem:
			o.ID = pubqueue.ID{Sender: d.Text(), First: d.Version()}
		default:
			o.Messages = append(o.Messages, opkind.NewPublish(d.Bytes(), d.Bytes(), kind != 0))
		}
	}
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

// splitCommit divides the arguments of a [Commit] into those from encodeCommit and the encoded messages. Only a
// deletion, with two arguments, or a write, with four, can be followed by messages.
func splitCommit(args [][]byte) (change [][]byte, messages []byte, hasMessages bool) {
	last := len(args) - 1
	if last != 2 && last != 4 {
		return args, nil, false
	}
	return args[:last], args[last], true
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
	return next, []byte{answerDone, 0}, nil // no replies
}
