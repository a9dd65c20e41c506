package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// s3 is a Target in an S3 bucket, optionally under a prefix.
type s3 struct {
	client   *minio.Client
	endpoint s3Endpoint
	bucket   string
	prefix   string        // empty, or ends in a slash
	stall    time.Duration // stallTimeout, except in tests
}

// s3Credentials matches credentials before a bucket. A slash usually ends the bucket, whose name may have a colon,
// so one is passed over only in a key pair of AWS.
var s3Credentials = regexp.MustCompile(`^([^/]*|[A-Z0-9]{20}:[A-Za-z0-9+/]{40})@`)

// openS3 returns the target for BUCKET/PREFIX. The endpoint and credentials come from the standard AWS sources:
// environment variables, the credentials file and IAM.
func openS3(text string) (Target, error) {
	bucket, prefix, _ := strings.Cut(text, "/")
	if bucket == "" {
		return nil, errors.New("the target has no bucket: want s3://BUCKET/PREFIX")
	}
	if s3Credentials.MatchString(text) {
		return nil, errors.New("the target takes no credentials: want s3://BUCKET/PREFIX, with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	endpoint, err := s3EndpointFromEnv()
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint.url.Host, &minio.Options{
		Transport: progressTransport{endpoint.transport},
		Secure:    endpoint.secure(),
		Region:    cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Creds:     newCredentials(&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{}),
	})
	if err != nil {
		return nil, fmt.Errorf("s3://%s: %w", text, err)
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" {
		prefix += "/"
	}
	return &s3{client, endpoint, bucket, prefix, timelimit.Of(stallTimeout)}, nil
}

// List implements Target.
func (s *s3) List(ctx context.Context) ([]string, error) {
	sizes, err := s.list(ctx, "")
	return slices.Collect(maps.Keys(sizes)), err
}

var (
	_ sizer  = (*s3)(nil)
	_ cloner = (*s3)(nil)
)

// sizes implements sizer.
func (s *s3) sizes(ctx context.Context, folder string) (map[string]int64, error) {
	return s.list(ctx, folder+"/")
}

// list returns the sizes of the objects with a prefix, by the rest of their names.
func (s *s3) list(ctx context.Context, prefix string) (sizes map[string]int64, err error) {
	err = s.do(ctx, "", func(ctx context.Context) error {
		sizes = map[string]int64{}
		for found := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}) {
			if found.Err != nil {
				return found.Err
			}
			sizes[strings.TrimPrefix(found.Key, s.prefix+prefix)] = found.Size
		}
		return ctx.Err()
	})
	return sizes, err
}

// Get implements Target.
func (s *s3) Get(ctx context.Context, name string) (data []byte, err error) {
	err = s.do(ctx, name, func(ctx context.Context) error {
		body, _, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return fs.ErrNotExist
		}
		if err != nil {
			return err
		}
		defer body.Close()
		data, err = io.ReadAll(body)
		return err
	})
	return data, err
}

// Put implements Target. Content-MD5 lets the server reject a corrupted upload, and buckets with
// Object Lock require a checksum. A single request leaves no parts behind if it is interrupted.
func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, name, func(ctx context.Context) error {
		_, err := s.client.PutObject(ctx, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
			minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true})
		return err
	})
}

// clone implements cloner.
func (s *s3) clone(ctx context.Context, from, to string) error {
	return s.do(ctx, to, func(ctx context.Context) error {
		_, err := s.client.CopyObject(ctx,
			minio.CopyDestOptions{Bucket: s.bucket, Object: s.prefix + to}, minio.CopySrcOptions{Bucket: s.bucket, Object: s.prefix + from})
		return err
	})
}

// Remove implements Target.
func (s *s3) Remove(ctx context.Context, name string) error {
	found, err := s.list(ctx, name)
	if err != nil {
		return err
	}
	removing, ctx := errgroup.WithContext(ctx)
	removing.SetLimit(maxConcurrentRequests)
	for rest := range found {
		if rest != "" && !strings.HasPrefix(rest, "/") {
			continue
		}
		removing.Go(func() error {
			return s.do(ctx, name+rest, func(ctx context.Context) error {
				return s.client.RemoveObject(ctx, s.bucket, s.prefix+name+rest, minio.RemoveObjectOptions{})
			})
		})
	}
	return removing.Wait()
}

// outageError marks an S3 failure that may be temporary.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

// FromS3 lets the command line tell these network and TLS errors from those of a node.
func (outageError) FromS3() {}

// statusClientClosed is the answer of nginx and MinIO to a request that they consider abandoned.
const statusClientClosed = 499

func isOutage(err error) bool {
	response, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return !errors.Is(err, fs.ErrNotExist)
	}
	switch response.Code { // Their statuses vary, and a failed copy can even have 200.
	case "SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "TooManyRequests", "RequestLimitExceeded", "RequestThrottled",
		"InternalError", "ServiceUnavailable", "OperationAborted", "ConditionalRequestConflict",
		"RequestError", "RequestTimeout", "RequestTimeTooSkewed", "IncompleteBody", "BadDigest",
		"ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired":
		return true
	}
	switch response.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, statusClientClosed:
		return true
	}
	return response.StatusCode >= http.StatusInternalServerError && response.StatusCode != http.StatusInsufficientStorage
}

// s3Attempts is how often an operation is tried during an outage. Within each attempt, the S3 client
// retries most temporary errors for a few seconds.
const s3Attempts = 3

// do runs an idempotent operation on the named object, with a stall timeout and retries.
func (s *s3) do(ctx context.Context, name string, op func(context.Context) error) (err error) {
	for range s3Attempts {
		if err = withStallTimeout(ctx, s.stall, op); err == nil {
			return nil
		}
		_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
		if !isOutage(err) || badCertificate || ctx.Err() != nil {
			break
		}
	}
	if isOutage(err) {
		err = outageError{err}
	}
	return fmt.Errorf("s3://%s: %w", path.Join(s.bucket, s.prefix, name), s.endpoint.explain(err))
}
