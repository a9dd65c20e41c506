package condtxn

// NameWithRanges is the name under which release 0.15.0 calls [Program] for a request with a range.
const NameWithRanges = "a transaction with a range"
