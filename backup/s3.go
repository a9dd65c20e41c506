package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// s3 is a bucket as a Target, or what begins with a prefix in it.
type s3 struct {
	client *minio.Client
	bucket string
	prefix string        // "" or with a slash at its end
	stall  time.Duration // stallTimeout, except in tests
}

// openS3 returns the target that BUCKET/PREFIX names. Where it is, and who asks, comes from the
// variables, files and services that AWS's own programs use.
func openS3(text string) (Target, error) {
	bucket, prefix, _ := strings.Cut(text, "/")
	if bucket == "" {
		return nil, errors.New("the target has no bucket: want s3://BUCKET/PREFIX")
	}
	endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com")
	at, err := url.Parse(endpoint)
	if err != nil || at.Host == "" || at.Scheme != "http" && at.Scheme != "https" {
		return nil, fmt.Errorf("AWS_ENDPOINT_URL %q: want a URL such as http://10.0.0.1:9000", endpoint)
	}
	transport, err := minio.DefaultTransport(at.Scheme == "https")
	if err != nil {
		return nil, fmt.Errorf("s3://%s: %w", text, err)
	}
	client, err := minio.New(at.Host, &minio.Options{
		Transport: progressTransport{transport},
		Secure:    at.Scheme == "https",
		Region:    cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Creds: credentials.NewChainCredentials([]credentials.Provider{
			&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{},
		}),
	})
	if err != nil {
		return nil, fmt.Errorf("s3://%s: %w", text, err)
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	return &s3{client, bucket, prefix, timelimit.Of(stallTimeout)}, nil
}

// List implements Target.
func (s *s3) List(ctx context.Context) ([]string, error) {
	sizes, err := s.list(ctx, "")
	return slices.Collect(maps.Keys(sizes)), err
}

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
	removing.SetLimit(askedAtOnce)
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

// outageError marks a failure of S3 that may pass.
type outageError struct{ error }

func (e outageError) Unwrap() error { return e.error }

func isOutage(err error) bool {
	if response, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return response.StatusCode >= http.StatusInternalServerError && response.StatusCode != http.StatusInsufficientStorage
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// s3Attempts is how often an operation is tried if it stalls or its connection breaks. The S3
// client already retries error responses that are temporary.
const s3Attempts = 3

// do runs an idempotent operation on the named object, with a stall timeout and retries.
func (s *s3) do(ctx context.Context, name string, op func(context.Context) error) (err error) {
	for range s3Attempts {
		if err = withStallTimeout(ctx, s.stall, op); err == nil {
			return nil
		}
		if _, refused := errors.AsType[minio.ErrorResponse](err); refused || errors.Is(err, fs.ErrNotExist) || ctx.Err() != nil {
			break
		}
	}
	if isOutage(err) {
		err = outageError{err}
	}
	return fmt.Errorf("s3://%s: %w", path.Join(s.bucket, s.prefix, name), err)
}
