package storage

// Step names a point in the protocol at which tests can inject a fault.
type Step string

// The steps, in the order of an executor's life.
const (
	StepFence     Step = "fence"
	StepReplay    Step = "replay"
	StepServe     Step = "serve"
	StepClaim     Step = "claim"
	StepValidate  Step = "validate"
	StepSpill     Step = "spill"
	StepCommit    Step = "commit"
	StepReply     Step = "reply"
	StepWriteBack Step = "write back"
	StepTruncate  Step = "truncate"
	StepSweep     Step = "sweep"
	// StepPull precedes a request for a handoff, and StepHandOff the writes that complete one.
	StepPull    Step = "pull"
	StepHandOff Step = "hand off"
	// StepValidateAside is reached by a background run, not by the executor's goroutine.
	StepValidateAside Step = "validate aside"
	// StepRepeat is reached by a background run after a conflict.
	StepRepeat Step = "repeat"
)

// Before announces that a step is about to begin.
func (s *Store) Before(step Step) {
	if s.OnStep != nil {
		s.OnStep(step)
	}
}
