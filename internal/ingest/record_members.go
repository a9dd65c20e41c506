package ingest

// RecordMembers lists the JSON field names of a record that can be imported.
var RecordMembers = [...]string{
	"key", "key_b64", "value", "value_b64", "content_type", "expires", "ttl", "version",
	MemberTypeB64: "content_type_b64", MemberType: "type", MemberElements: "elements", MemberDB: "db", MemberPart: "part", MemberMore: "more",
}

// Indexes in RecordMembers.
const (
	MemberValue       = 2
	MemberContentType = 4
	MemberTTL         = 6
	MemberTypeB64     = 8
	MemberType        = 9
	MemberElements    = 10 // kept as JSON, as are all that follow
	MemberDB          = 11
	MemberPart        = 12
	MemberMore        = 13
)

// DeletedMember marks a deletion in an incremental export.
const DeletedMember = "deleted"
