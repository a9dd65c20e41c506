package command

import "github.com/thunderdb/thunderdb/txn"

// discardPlan returns, for each step of a job, the stored keys that no later step uses. It returns nil unless
// the run can discard collections; see [txn.Tx.ReadOnly].
func discardPlan(tx *txn.Tx, j *Job) [][][]byte {
	if !tx.InBackground() || !j.onlyReadsCollections() {
		return nil
	}
	tx.ReadOnly()
	plan := make([][][]byte, len(j.Steps))
	usedLater := map[string]bool{}
	for i := len(j.Steps) - 1; i >= 0; i-- {
		for db, key := range (&Job{Steps: j.Steps[i : i+1]}).DeclaredKeys() {
			if stored := db.Key(key); !usedLater[string(stored)] {
				usedLater[string(stored)] = true
				plan[i] = append(plan[i], stored)
			}
		}
	}
	return plan
}

// onlyReadsCollections reports whether all steps are commands that read only their declared keys, and at
// least one of them reads a collection.
func (j *Job) onlyReadsCollections() (found bool) {
	commands := specs()
	for _, s := range j.Steps {
		if s.Kind != StepCommand {
			return false
		}
		cmd, err := commands.Find(s.Args)
		if err != nil || cmd.data == nil || cmd.writes(s.Args) {
			return false
		}
		if patterns, _ := cmd.data.SortKeys(s.Args); patterns {
			return false
		}
		found = found || cmd.data.typed
	}
	return found && !j.Waits
}
