package cloud

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"
	"gocloud.dev/blob/azureblob"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func openAzure(
	ctx context.Context, l object.Location, c object.Credentials, opts object.Options,
) (object.Bucket, error) {
	client, idle := newClient(opts)
	service, err := azureService(l, c)
	if err != nil {
		return nil, err
	}
	options := &container.ClientOptions{ClientOptions: azcore.ClientOptions{
		Transport: client,
		Retry: policy.RetryOptions{
			MaxRetries: int32(opts.Attempts - 1), RetryDelay: 200 * time.Millisecond,
			MaxRetryDelay: 5 * time.Second,
		},
		PerCallPolicies:  []policy.Policy{firstTry{}},
		PerRetryPolicies: []policy.Policy{&laterTry{opts.Retried}},
		Telemetry:        policy.TelemetryOptions{Disabled: true},
	}}
	var api *container.Client
	var key *container.SharedKeyCredential
	address := service + "/" + l.Bucket
	switch {
	case c.Field("account_key") != "":
		var bad error
		key, bad = container.NewSharedKeyCredential(c.Field("account_name"), c.Field("account_key"))
		if bad != nil { // its text may hold the key
			return nil, fault.New(fault.InvalidParameter,
				"account_key in the credentials is not valid base64")
		}
		api, err = container.NewClientWithSharedKeyCredential(address, key, options)
	case c.Field("sas_token") != "":
		address += "?" + strings.TrimPrefix(c.Field("sas_token"), "?")
		api, err = container.NewClientWithNoCredential(address, options)
	default:
		var from azcore.TokenCredential
		if from, err = azidentity.NewDefaultAzureCredential(nil); err == nil {
			api, err = container.NewClient(address, from, options)
		}
	}
	if err != nil {
		return nil, refused(object.Azure, err)
	}
	bucket, err := azureblob.OpenBucket(ctx, api, nil)
	if err != nil {
		return nil, refused(object.Azure, err)
	}
	opened := &cloud{
		opts: opts, bucket: bucket, prefix: l.Prefix, name: "azblob://" + l.Bucket, idle: idle,
		classify: classifyAzure,
		plan:     partPlan{maxParts: azureMaxBlocks, firstBytes: int64(opts.PartBytes)},
		newUpload: func(path string) objectUpload {
			return &azureUpload{api: api.NewBlockBlobClient(serviceKey(path, azureEscaped))}
		},
	}
	if key != nil { // who has only a token can't make others of it
		opened.sign = func(path string, life time.Duration, h object.Headers) (string, error) {
			path = serviceKey(path, azureEscaped)
			now := time.Now().UTC()
			query, err := sas.BlobSignatureValues{
				ContainerName: l.Bucket, BlobName: path, Version: sas.Version,
				Permissions: (&sas.BlobPermissions{Read: true}).String(),
				ExpiryTime:  now.Add(life),
				ContentType: h.ContentType, ContentDisposition: h.ContentDisposition,
			}.SignWithSharedKey(key)
			return api.NewBlobClient(path).URL() + "?" + query.Encode(), err
		}
	}
	return opened, nil
}

// azureService returns the address of the account.
func azureService(l object.Location, c object.Credentials) (string, error) {
	account := l.Account
	if account == "" {
		account = c.Field("account_name")
	}
	switch {
	case l.Endpoint != "":
		return l.Endpoint, nil
	case account == "" || !object.IsWord(account):
		return "", fault.New(fault.InvalidParameter,
			"the Azure account is missing; use azblob://container?account=name, or set "+
				"account_name in the credentials")
	}
	return "https://" + account + ".blob.core.windows.net", nil
}

// The library does not say which try of a call a request is: firstTry marks the
// call, laterTry counts.
type firstTry struct{}

type tries struct{ n int }

// Do implements policy.Policy.
func (firstTry) Do(r *policy.Request) (*http.Response, error) {
	r.SetOperationValue(&tries{})
	return r.Next()
}

type laterTry struct{ retried func() }

// Do implements policy.Policy.
func (l *laterTry) Do(r *policy.Request) (*http.Response, error) {
	var t *tries
	if r.OperationValue(&t) {
		if t.n++; t.n > 1 {
			l.retried()
		}
	}
	return r.Next()
}

// classifyAzure tells the errors that mean that there is no more room.
func classifyAzure(err error) fault.Code {
	var api *azcore.ResponseError
	if errors.As(err, &api) && bloberror.Code(api.ErrorCode) == "AccountQuotaExceeded" ||
		api != nil && api.StatusCode == http.StatusInsufficientStorage {
		return fault.StorageFull
	}
	return ""
}
