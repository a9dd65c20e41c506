package httpapi

import (
	"strings"
	"testing"
)

func TestTxnRefusesInvalidRequests(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Limits: Limits{Value: 10, BatchOps: 3, BatchBytes: 500}})
	const get = `{"op":"get","key":"k"}`
	for _, c := range []struct {
		body   string
		status int
		want   string
	}{
		{`{"then":[` + get + `]}`, 200, `"succeeded":true`},
		{``, 400, "invalid JSON"},
		{`{"then":[]} {}`, 400, "invalid JSON at byte 13"},
		{`[]`, 400, "want a JSON object"},
		{`{}`, 400, "no conditions and no operations"},
		{`{"If":[]}`, 400, "unknown field"},
		{`{"if":[],"if":[]}`, 400, "if is given twice"},
		{`{"if":null}`, 400, "if: want a JSON array"},
		{`{"if":[1]}`, 400, "if[0]: want a JSON object"},
		{`{"if":[{"key":"k"}]}`, 400, "if[0]: want a key and exactly one of"},
		{`{"if":[{"key":"k","at_least":1,"at_most":2}]}`, 400, "exactly one of"},
		{`{"if":[{"key":"k","by":1}]}`, 400, "exactly one of"},
		{`{"if":[{"key":"k","at_least":1.5}]}`, 400, "at_least: want a 64-bit integer"},
		{`{"if":[{"key":"k","at_most":9223372036854775808}]}`, 400, "64-bit integer"},
		{`{"if":[{"key":"k","exists":null}]}`, 400, "want true or false"},
		{`{"if":[{"key":"k","not_etag":"*"}]}`, 400, "want an ETag"},
		{`{"if":[{"key":"k","value":"12345678901"}]}`, 413, "if[0]: the value of 11 bytes"},
		{`{"then":[{"op":"get"}]}`, 400, "neither key nor key_b64"},
		{`{"then":[{"key":"k"}]}`, 400, "want one of get, put, delete, add, append"},
		{`{"then":[{"op":"get","key":""}]}`, 400, "the key is empty"},
		{`{"then":[{"op":"get","key":"\ud800"}]}`, 400, "surrogate"},
		{`{"then":[{"op":"get","key":"a","k\u0065y":"b"}]}`, 400, "key is given twice"},
		{`{"then":[{"op":"get","key":"a","key_b64":"YQ=="}]}`, 400, "key and key_b64 are both given"},
		{`{"then":[{"op":"get","key_b64":"!"}]}`, 400, "key_b64: illegal base64"},
		{`{"then":[{"op":"get","key":"k","ttl_b64":""}]}`, 400, "unknown field"},
		{`{"else":[` + get + `,{"op":"delete","key":"k","value":"v"}]}`, 400, "else[1]: value does not apply to delete"},
		{`{"then":[{"op":"add","key":"k"}]}`, 400, "add needs the field by"},
		{`{"then":[{"op":"add","key":"k","by":"1"}]}`, 400, "without quotes"},
		{`{"then":[{"op":"put","key":"k","value":1}]}`, 400, "value: want a JSON string"},
		{`{"then":[{"op":"put","key":"k","value":"","ttl":""}]}`, 400, "want a duration"},
		{`{"then":[{"op":"put","key":"k","value":"","ttl":60}]}`, 200, `"status":201`},
		{`{"then":[{"op":"put","key":"k","value":"","ttl":0}]}`, 400, "above zero"},
		{`{"then":[{"op":"put","key":"k","value":"","ttl":[60]}]}`, 400, "ttl: want a number of seconds"},
		{`{"then":[{"op":"put","key":"k","value":"","content_type":"\u0000hash"}]}`, 400, "control character"},
		{`{"then":[` + get + `,` + get + `],"else":[` + get + `,` + get + `]}`, 413, "else[1]: the transaction has more"},
		{strings.Repeat(" ", 501), 413, "above the limit of 500"},
	} {
		wantResponse(t, ask(s, "POST", "/v1/txn", c.body), c.status, c.want)
	}
	wantResponse(t, ask(s, "POST", "/v1/txn?w=3", `{"then":[`+get+`]}`), 400, "always use a quorum")
}

func TestTxnEnforcesPermissions(t *testing.T) {
	t.Parallel()
	s := newFake(t).serve(t, Config{Accepts: only(clusterToken), Clients: clientsOf(t, "reader read", "writer write", "shop read write prefix=a")})
	for name, denied := range map[string][]string{
		"reader": {`{"else":[{"op":"delete","key":"a"}]}`, `{"then":[{"op":"add","key":"a","by":0}]}`},
		"writer": {`{"if":[{"key":"a","value":"guess"}]}`, `{"else":[{"op":"get","key":"a"}]}`},
		"shop":   {`{"if":[{"key":"b","exists":true}]}`, `{"then":[{"op":"get","key":"a"}],"else":[{"op":"delete","key_b64":"Yg=="}]}`},
	} {
		for _, body := range denied {
			wantResponse(t, ask(s, "POST", "/v1/txn", body, as(name)), 403, "forbidden")
		}
	}
}
