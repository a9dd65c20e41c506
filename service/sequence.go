package service

import (
	"errors"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// A sequence takes no further parts once it has this many bytes. Each EVALSHA adds its script's source.
const sequenceBytes = 4 << 20

// ErrLargeValues is returned by RunSequence if it has run nothing, and has marked some parts as Large.
var ErrLargeValues = errors.New("some commands of the pipeline use large values")

// Part is a command on keys, a script or a MULTI in a pipeline, with the commands without keys that follow it.
type Part struct {
	// Calls has one atomic call, or those of a MULTI.
	Calls []Call
	// Messages are those of the PUBLISH commands in the MULTI and after it. Their channels must pass [Session.CheckPublish].
	Messages []kv.Op
	// Publishes is set for a MULTI that has a PUBLISH, and Followed if any commands without keys follow.
	Publishes, Followed bool
	// Large is set once the part is known to be cheaper on its own route.
	Large bool
}

// PartResult has a reply for each call of a part, and the number of receivers of each of its messages.
type PartResult struct {
	Replies   []resp.Value
	Receivers []int
}

// RunSequence runs the first parts of a pipeline on the route Sequence, and returns their results.
// The other parts have changed nothing, and the next of them may need its own route. An error
// reply means that any of the parts may have run.
func (s *Session) RunSequence(parts []Part) ([]PartResult, error) {
	jobs := s.jobsOf(parts)
	limit := s.limitParts(parts[:len(jobs)])
	req := command.Sequence(jobs)
	req.CopyLimit = limit.CopyLimit
	req.LeavesNoClaims = s.isShortSequence(parts)
	wasUnrepeatable := s.Unrepeatable
	answer, err := s.transactJoined(req)
	if err != nil && command.MayHaveCommitted(err) {
		return nil, command.WriteFailure(err)
	}
	if err == nil && len(answer) > 0 {
		return s.finishSequence(parts, txn.Answers(answer))
	}
	s.Unrepeatable = wasUnrepeatable
	large := limit.exceededBy(err)
	if large == nil {
		return nil, nil
	}
	for _, i := range large {
		parts[i].Large = true
	}
	return nil, ErrLargeValues
}

// jobsOf returns the jobs of as many of the first parts as fit into a sequence.
func (s *Session) jobsOf(parts []Part) (jobs []command.Job) {
	for size := 0; len(jobs) < len(parts) && size < sequenceBytes; {
		p := &parts[len(jobs)]
		steps := make([]command.Step, len(p.Calls))
		for i := range p.Calls {
			steps[i] = s.stepOf(&p.Calls[i])
			size += argumentBytes(steps[i].Args)
		}
		s.request.noteSteps(steps)
		jobs = append(jobs, command.Job{
			Grant: s.Grant, Slots: s.Slots, Seed: rand.Uint32(), Steps: steps, Ordered: s.Publications != nil, Attached: p.Messages,
		})
	}
	return jobs
}

// finishSequence publishes the messages of the first parts, given their answers, and returns their results.
func (s *Session) finishSequence(parts []Part, answers [][]byte) ([]PartResult, error) {
	results := make([]PartResult, len(answers))
	var publications []pubqueue.Publication
	ends := make([]int, len(answers)) // of each part's messages among all
	messages := 0
	for i, answer := range answers {
		done, err := command.DecodeAnswer(answer, len(parts[i].Calls))
		if err != nil {
			return nil, command.WriteFailure(errors.New(err.Error()))
		}
		results[i].Replies = done.Replies
		done.Messages = append(done.Messages, parts[i].Messages...)
		if len(done.Messages) > 0 {
			publications = append(publications, done.Publication)
		}
		messages += len(done.Messages)
		ends[i] = messages
	}
	receivers := s.publishCommitted(publications...)
	for i, end := range ends {
		if count := len(parts[i].Messages); count > 0 {
			results[i].Receivers = receivers[end-count : end]
		}
	}
	return results, nil
}
