package cloud

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"

	"cloud.google.com/go/storage"
	"gocloud.dev/blob/gcsblob"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/option"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func openGCS(
	ctx context.Context, l object.Location, c object.Credentials, opts object.Options,
) (object.Bucket, error) {
	client, idle := newClient(opts)
	// Tokens are asked for as long as the bucket lives, over the same client.
	life := context.WithValue(context.WithoutCancel(ctx), oauth2.HTTPClient, client)
	var signer gcsblob.Options // knows a key only where there is one
	switch {
	case c.Field("anonymous") != "":
	case c.Empty():
		client = authorized(client, &environment{ctx: life})
	default:
		text, err := c.JSON()
		if err != nil {
			return nil, err
		}
		key, err := google.JWTConfigFromJSON([]byte(text), storage.ScopeReadWrite)
		if err != nil {
			return nil, fault.New(fault.InvalidParameter,
				"gcs credentials must be a valid service account key file")
		}
		client = authorized(client, key.TokenSource(life))
		signer.GoogleAccessID, signer.PrivateKey = key.Email, key.PrivateKey
	}
	// client authenticates the requests. Unless its own authentication is off, the library
	// searches for default credentials, also at the metadata server, and never uses them.
	options := []option.ClientOption{
		option.WithHTTPClient(client), option.WithoutAuthentication(), storage.WithJSONReads(),
	}
	if l.Endpoint != "" {
		options = append(options, option.WithEndpoint(l.Endpoint+"/storage/v1/"))
	}
	api, err := storage.NewClient(life, options...)
	if err != nil {
		return nil, refused(object.GCS, err)
	}
	api.SetRetry(storage.WithMaxAttempts(opts.Attempts))
	signer.Client = api
	bucket, err := gcsblob.OpenBucket(ctx, nil, l.Bucket, &signer)
	if err != nil {
		return nil, refused(object.GCS, err)
	}
	opened := &cloud{
		opts: opts, bucket: bucket, prefix: l.Prefix, name: "gs://" + l.Bucket, idle: idle,
		classify: classifyGCS,
	}
	if signer.PrivateKey != nil && l.Endpoint == "" {
		opened.signs = signsGCS
	}
	return opened, nil
}

// signsGCS has the service answer with headers
// (https://cloud.google.com/storage/docs/xml-api/reference-headers#responsecontentdisposition).
func signsGCS(h object.Headers) func(asFunc func(any) bool) error {
	return func(asFunc func(any) bool) error {
		var o *storage.SignedURLOptions
		if asFunc(&o) {
			o.Scheme = storage.SigningSchemeV4 // the older one does not sign them
			o.QueryParameters = url.Values{
				"response-content-type":        {h.ContentType},
				"response-content-disposition": {h.ContentDisposition},
			}
		}
		return nil
	}
}

func authorized(c *http.Client, tokens oauth2.TokenSource) *http.Client {
	return &http.Client{Transport: &oauth2.Transport{Base: c.Transport,
		Source: oauth2.ReuseTokenSource(nil, tokens)}}
}

// environment finds the credentials of the environment when they are first
// needed, since that may ask the network.
type environment struct {
	ctx   context.Context // as long as the bucket lives
	mu    sync.Mutex
	found oauth2.TokenSource
}

// Token implements oauth2.TokenSource.
func (e *environment) Token() (*oauth2.Token, error) {
	e.mu.Lock()
	found := e.found
	e.mu.Unlock()
	if found == nil {
		var err error
		if found, err = google.DefaultTokenSource(e.ctx, storage.ScopeReadWrite); err != nil {
			return nil, err
		}
		e.mu.Lock()
		e.found = found
		e.mu.Unlock()
	}
	return found.Token()
}

// classifyGCS tells the errors that mean that there is no more room.
func classifyGCS(err error) fault.Code {
	var api *googleapi.Error
	if errors.As(err, &api) && api.Code != http.StatusTooManyRequests { // a quota of requests
		for _, item := range api.Errors {
			if item.Reason == "quotaExceeded" || item.Reason == "storageQuotaExceeded" {
				return fault.StorageFull
			}
		}
	}
	return ""
}
