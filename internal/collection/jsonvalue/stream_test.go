package jsonvalue

import (
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/collection"
)

const streamDoc = `[{"kind":"stream","last_id":"18446744073709551615-7","max_deleted_id":"2-0","entries_added":3},` +
	`{"kind":"entry","id":"1-0","fields":["f","","f",{"b64":"/w=="}]},` +
	`{"kind":"group","group":"g","last_id":"2-0","entries_read":null},` +
	`{"kind":"consumer","group":"g","consumer":{"b64":"/g=="},"seen_at":1700000000000,"active_at":null},` +
	`{"kind":"pending","group":"g","consumer":{"b64":"/g=="},"id":"2-0","delivered_at":5,"deliveries":9223372036854775807},` +
	`{"kind":"owner","group":"g","consumer":{"b64":"/g=="},"id":"2-0"}]`

func TestStreamRoundTrip(t *testing.T) {
	t.Parallel()
	value, err := ParseCollection(collection.Stream, []byte(streamDoc), 1000)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := AppendCollection(nil, collection.Stream, value); err != nil || string(got) != streamDoc {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestRejectsInvalidStreams(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ old, replacement, want string }{
		{`{"kind":"stream","last_id":"18446744073709551615-7","max_deleted_id":"2-0","entries_added":3},`, ``, "metadata is missing"},
		{`[{`, `[7,{`, "want a JSON object"},
		{`[{`, `[null,{`, `kind ""`},
		{`"entry"`, `"entry","extra":1`, `unknown member "extra"`},
		{`"id":"1-0",`, `"id":"1-1","id":"1-0",`, `"id" is given twice`},
		{`"id":"1-0",`, ``, "id: missing"},
		{`"1-0"`, `"1-x"`, "want an ID"},
		{`"1-0"`, `"0-0"`, "above 0-0"},
		{`"1-0"`, `"18446744073709551615-8"`, "above the last ID"},
		{`"f","",`, `"f",`, "each with a value"},
		{`"f","",`, `"f",[],`, "want a string"},
		{`"entries_added":3`, `"entries_added":0`, "only 0 were added"},
		{`"entries_added":3`, `"entries_added":1.5`, "want an integer"},
		{`"delivered_at":5`, `"delivered_at":-5`, "negative"},
		{`"group":"g","last_id"`, `"group":"h","last_id"`, `group "g" of consumer`},
		{`"id":"2-0"}]`, `"id":"3-0"}]`, "lacks its consumer or owner"},
		{`"id":"2-0"}]`, `"id":"2-0"},{"kind":"owner","group":"g","consumer":"c","id":"2-0"}]`, "not pending for its owner"},
		{`{"kind":"group"`, `{"kind":"entry","id":"1","fields":[1,2]},{"kind":"group"`, "occurs twice"},
	} {
		doc := strings.Replace(streamDoc, test.old, test.replacement, 1)
		if _, err := ParseCollection(collection.Stream, []byte(doc), 1000); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s in place of %s: got %v, want %q", test.replacement, test.old, err, test.want)
		}
	}
}
