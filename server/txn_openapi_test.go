package server

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// The tests of httpapi validate all other responses, but their node cannot run transactions.
func TestTxnMatchesOpenAPI(t *testing.T) {
	t.Parallel()
	spec, err := openapi3.NewLoader().LoadFromFile("../httpapi/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + run(t, Config{}).HTTPAddr() + "/v1/txn"
	const body = `{"if":[{"key":"k","exists":false}],"then":[{"op":"put","key":"k","value":"1","ttl":"60"},{"op":"add","key":"k","by":1},
		{"op":"append","key":"k","value_b64":"/w=="},{"op":"get","key":"k"},{"op":"delete","key":"x"},{"op":"get","key_b64":"/w=="},
		{"op":"list","prefix":"k","limit":1,"reverse":true,"values":true},{"op":"delete","start":"x","end_b64":"/w=="}]}`
	for range 2 { // once for each branch
		resp, err := http.Post(url, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		for schema, doc := range map[string]*json.Decoder{"Txn": json.NewDecoder(strings.NewReader(body)), "TxnResult": json.NewDecoder(resp.Body)} {
			var value any
			if err := doc.Decode(&value); err != nil {
				t.Fatal(err)
			}
			if err := spec.Components.Schemas[schema].Value.VisitJSON(value); err != nil {
				t.Errorf("%s: %v", schema, err)
			}
		}
	}
}
