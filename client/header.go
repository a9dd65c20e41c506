package client

// The headers of every Get and Put, in net/http's canonical spelling. Any other spelling costs an allocation per use.
const (
	headerETag    = "Etag"
	headerExpires = "Thunderdb-Expires"
	headerOwner   = "Thunderdb-Owner"
	headerReceipt = "Thunderdb-Receipt"
	headerTimeout = "Thunderdb-Timeout"
	headerType    = "Thunderdb-Type"
)
