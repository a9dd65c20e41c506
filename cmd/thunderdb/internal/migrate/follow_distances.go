package migrate

import "slices"

// The last bits of a distance depend on the server's version and math library. So after a command has stored
// distances, the import reads the source's scores, and adopts those that differ from its own only by rounding.

func storesDistances(o op) bool {
	return isOneOf(o.args[0], "GEOSEARCHSTORE", "GEORADIUS", "GEORADIUSBYMEMBER") && hasOption(o.args[2:], "STOREDIST")
}

// adoptScores returns the units that correct the rounding of a sorted set's scores.
func (t *translator) adoptScores(k key) (units []unit) {
	if t.source == nil {
		return nil
	}
	for pairs := range slices.Chunk(t.source.scores(k), maxCallArgs) {
		adopt := call(k.db, append([]string{"adoptScores", k.name}, pairs...)...)
		units = append(units, unit{ops: []op{adopt}})
	}
	return units
}
