package replica

import (
	"context"
	"encoding/json"
)

// PurgesQuestion is what a starting member asks the others, so that the witnesses exchange their notes. Release 0.13.0
// expects this name, and takes the empty answer for no purges.
const PurgesQuestion = "purges"

func answerPurges(context.Context, json.RawMessage) (any, error) { return struct{}{}, nil }
