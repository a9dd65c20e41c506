package quorum

// Groups is the former name of [Joint].
//
// Deprecated: Use [Joint].
type Groups = Joint
