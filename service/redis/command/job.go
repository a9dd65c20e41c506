package command

import (
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

// How long a script may run. Tests raise these limits through package timelimit.
const (
	QuickScriptTime  = 20 * time.Millisecond  // with the quick budget; a backstop for its count of instructions
	LockedScriptTime = 200 * time.Millisecond // with the full budget at a key's coordinator
	MaxScriptTime    = 5 * time.Second        // anywhere else
)

// These errors stop a job on one key before it has changed anything.
var (
	// ErrSecondKey means that the job needs the executor.
	ErrSecondKey = errors.New("the script uses a second key or a large collection")
	// ErrRunAgain means that the job has exceeded its budget, or that its key has changed.
	ErrRunAgain = errors.New("the script must run again")
)

// WrongKeyError stops a job whose first key is this stored key, not the expected one.
type WrongKeyError string

func (WrongKeyError) Error() string { return "the script uses another key" }

// Job is commands and scripts that run atomically, with all that they depend on but the data and the time.
type Job struct {
	// Key is the stored key that a single script is expected to use, or nil. The executor ignores it.
	Key     []byte
	Quick   bool // the key's coordinator gives the script the quick budget
	Waits   bool // its only step is a command that may block
	Traced  bool // its outcome has Uses
	Grant   *auth.Grant
	Seed    uint32
	Watches []Watch
	Steps   []Step
	// Slots is zero unless the job is from a Redis Cluster client.
	Slots keyhash.SlotRange
	// Ordered asks the node that commits the job to queue its messages, and after them those in Attached.
	Ordered  bool
	Attached []kv.Op
	// Roster is set where PUBLISH may wait for other nodes in place. It is not sent with the job.
	Roster *roster.Roster
}

var specs = sync.OnceValue(func() Index[*scriptCallable] { return NewEngine().commands })

// DeclaredKeys yields the keys of the job's commands, and the KEYS of its scripts.
func (j *Job) DeclaredKeys() iter.Seq2[namespace.ID, []byte] {
	return func(yield func(namespace.ID, []byte) bool) {
		commands := specs()
		for _, s := range j.Steps {
			switch s.Kind {
			case StepCommand:
				cmd, err := commands.Find(s.Args)
				if err != nil {
					continue
				}
				for key := range cmd.Keys.Of(s.Args) {
					if !yield(s.DB, key) {
						return
					}
				}
			case StepScript, StepReadOnlyScript:
				keys, _, _ := SplitScriptArgs(s.Args[1:])
				if slices.ContainsFunc(keys, func(key []byte) bool { return !yield(s.DB, key) }) {
					return
				}
			case StepError, StepFlushDB, StepFlushAll:
			}
		}
	}
}

// declaredStoredKeys yields the valid ones of DeclaredKeys as stored keys.
func (j *Job) declaredStoredKeys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for db, key := range j.DeclaredKeys() {
			isValid := len(key) > 0 && len(key) <= MaxKey
			if isValid && !yield(db.Key(key)) {
				return
			}
		}
	}
}

// Watch is the condition that a stored key has not changed.
type Watch struct {
	Key       []byte
	Unchanged *kv.Condition
}

// Step is one command or script of a job.
type Step struct {
	Kind StepKind
	DB   namespace.ID
	Args [][]byte
}

// StepKind says what the arguments of a step are.
type StepKind byte

// The values are part of the peer protocol.
const (
	StepScript         StepKind = 's' // source, numkeys, keys and arguments
	StepReadOnlyScript StepKind = 'r' // the same
	StepCommand        StepKind = 'c' // name and arguments
	StepError          StepKind = 'e' // the error reply
	StepFlushDB        StepKind = 'f' // name and arguments; the client's node has checked those, and the permissions
	StepFlushAll       StepKind = 'F' // the same
)

// Outcome is the result of a job that ran to its end.
type Outcome struct {
	pubqueue.Publication // without the attached messages

	Replies []resp.Value   // one per step
	Uses    map[string]Use // of a traced job, by stored key
}

// Size returns the bytes of the replies and messages.
func (o *Outcome) Size() (bytes int) {
	for _, reply := range o.Replies {
		bytes += reply.Size()
	}
	for key := range o.Uses {
		bytes += len(key)
	}
	for i := range o.Messages {
		bytes += len(o.Messages[i].Value)
	}
	return bytes
}

// SplitScriptArgs splits "numkeys key... arg...".
func SplitScriptArgs(args [][]byte) (keys, rest [][]byte, err error) {
	switch n, err := ParseInt(args[0]); {
	case err != nil:
		return nil, nil, err
	case n < 0:
		return nil, nil, resp.Error("ERR Number of keys can't be negative")
	case n >= int64(len(args)):
		return nil, nil, resp.Error("ERR Number of keys can't be greater than number of args")
	default:
		return args[1 : 1+n], args[1+n:], nil
	}
}

// IfVersion returns the condition that a key has a live entry of version v, or none if v is zero.
func IfVersion(v kv.Version) *kv.Condition {
	if v.IsZero() {
		return &kv.Condition{NoneMatchAny: true}
	}
	return &kv.Condition{Match: []kv.Version{v}, Matches: true}
}
