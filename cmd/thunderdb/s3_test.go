package main

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/pem"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// fakeS3 is as much of S3 as backups need: objects by bucket and key. It takes whoever names the
// access key "who". As the real one may, it fails now and then.
type fakeS3 struct {
	mu      sync.Mutex // guards what follows
	objects map[string][]byte
	asked   int
}

// scriptS3 starts an S3 server for all commands that follow. Given a file name, it uses TLS and saves its certificate there.
func scriptS3(ts *testscript.TestScript, _ bool, args []string) {
	srv := httptest.NewUnstartedServer(&fakeS3{objects: map[string][]byte{}})
	ts.Defer(srv.Close)
	if len(args) == 0 {
		srv.Start()
	} else {
		srv.StartTLS()
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), certificate, 0o600))
	}
	ts.Setenv("AWS_ENDPOINT_URL", srv.URL)
	ts.Setenv("AWS_ACCESS_KEY_ID", "who")
	ts.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
}

func (f *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	name, query := strings.TrimPrefix(r.URL.Path, "/"), r.URL.Query()
	object, found := f.objects[name]
	f.asked++
	switch {
	case f.asked%5 == 0:
		s3Refuses(w, http.StatusInternalServerError, "InternalError")
	case !strings.Contains(r.Header.Get("Authorization"), " Credential=who/"):
		s3Refuses(w, http.StatusForbidden, "AccessDenied")
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case query.Has("list-type"):
		f.list(w, strings.Trim(name, "/")+"/", query.Get("prefix"))
	case r.Method == http.MethodPut:
		read := unchunk
		if r.TLS != nil { // Clients sign chunks only without TLS.
			read = io.ReadAll
		}
		data, err := read(r.Body)
		if err != nil {
			s3Refuses(w, http.StatusBadRequest, "IncompleteBody")
			return
		}
		if sum := md5.Sum(data); r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
			s3Refuses(w, http.StatusBadRequest, "InvalidDigest") // like a bucket with Object Lock
			return
		}
		f.objects[name] = data
		w.Header().Set("ETag", `"1"`)
	case r.Method == http.MethodDelete:
		delete(f.objects, name)
		w.WriteHeader(http.StatusNoContent)
	case !found:
		s3Refuses(w, http.StatusNotFound, "NoSuchKey")
	case f.asked%3 == 0: // it breaks off
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", strconv.Itoa(len(object)))
		_, _ = w.Write(object[:len(object)/2])
	default:
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(object))
	}
}

func s3Refuses(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (f *fakeS3) list(w io.Writer, bucket, prefix string) {
	type content struct {
		Key          string
		LastModified time.Time
		Size         int
	}
	var doc struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []content
	}
	for _, name := range slices.Sorted(maps.Keys(f.objects)) {
		if key, in := strings.CutPrefix(name, bucket); in && strings.HasPrefix(key, prefix) {
			doc.Contents = append(doc.Contents, content{key, time.Unix(1, 0), len(f.objects[name])})
		}
	}
	_ = xml.NewEncoder(w).Encode(doc)
}

// unchunk reads a body whose pieces are signed one by one: the size in hexadecimal digits, a
// signature, and the data, each with a line break.
func unchunk(body io.Reader) (data []byte, err error) {
	r := bufio.NewReader(body)
	for {
		var size int
		var signature string
		if _, err := fmt.Fscanf(r, "%x;%s\r\n", &size, &signature); err != nil {
			return nil, err
		}
		piece := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(r, piece); err != nil && (size > 0 || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		if size == 0 {
			return data, nil
		}
		data = append(data, piece[:size]...)
	}
}
