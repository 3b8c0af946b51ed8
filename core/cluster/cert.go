package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// The certificates that are made from a secret are valid between these times, so that a wrong clock
// does not keep a node from hearing the right one in a greeting.
var (
	validFrom  = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	validUntil = time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC)
)

// Credentials are a node's certificate and the authority that those of all nodes
// are checked against. They are safe for concurrent use.
type Credentials struct {
	node  ident.NodeID
	pair  atomic.Pointer[tls.Certificate]
	roots *x509.CertPool
	read  func() (*Credentials, error) // of files; nil for those made from a secret
}

// Reload reads the certificate of the node again, where it stands in a file: connections
// that are made from then on have it. The authority stays that of the start.
func (c *Credentials) Reload() error {
	if c.read == nil {
		return nil
	}
	next, err := c.read()
	if err != nil {
		return err
	}
	c.pair.Store(next.pair.Load())
	return nil
}

// FromSecret makes the credentials of a node from the cluster's secret. host is
// the name or address by which other nodes reach it. Nodes whose certificates are made from
// one of the others are known as well.
func FromSecret(secret string, node ident.NodeID, host string, now time.Time, others ...string) (
	*Credentials, error,
) {
	ca, cert, key, err := issue(secret, node, host, now)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		_, more, err := certifyAuthority(other)
		if err != nil {
			return nil, err
		}
		ca = append(ca, more...)
	}
	return newCredentials(node, ca, cert, key)
}

// certifyAuthority returns the key of the authority of a secret, and its certificate in PEM.
func certifyAuthority(secret string) (ed25519.PrivateKey, []byte, error) {
	key, err := authorityKey(secret)
	if err != nil {
		return nil, nil, err
	}
	ca := authority()
	raw, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	if err != nil {
		return nil, nil, fault.Wrap(fault.Internal, err,
			"create the cluster's certificate authority")
	}
	return key, encode("CERTIFICATE", raw), nil
}

// issue makes the certificate of the authority, and that of a node with its key, in PEM.
func issue(secret string, node ident.NodeID, host string, now time.Time) (
	caText, certText, keyText []byte, err error,
) {
	key, ca, err := certifyAuthority(secret)
	if err != nil {
		return nil, nil, nil, err
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, nil, nil, fault.Wrap(fault.Internal, err, "generate the node's key")
	}
	leaf, err := x509.CreateCertificate(rand.Reader, leafOf(node, host, now), authority(), public, key)
	if err != nil {
		return nil, nil, nil, fault.Wrap(fault.Internal, err, "create the node's certificate")
	}
	secretKey, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, nil, fault.Wrap(fault.Internal, err, "generate the node's key")
	}
	return ca, encode("CERTIFICATE", leaf),
		encode("PRIVATE KEY", secretKey), nil
}

// FromFiles reads credentials that the operator gives. The certificate must be for
// the node's name, see NodeName, and for the host at which others reach it.
func FromFiles(caFile, certFile, keyFile string, node ident.NodeID) (*Credentials, error) {
	var texts [3][]byte
	for i, name := range []string{caFile, certFile, keyFile} {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, fault.Wrap(fault.InvalidParameter, err,
				"read the cluster certificates: %v", err)
		}
		texts[i] = text
	}
	c, err := newCredentials(node, texts[0], texts[1], texts[2])
	if err != nil {
		return nil, err
	}
	c.read = func() (*Credentials, error) { return FromFiles(caFile, certFile, keyFile, node) }
	if err := c.pair.Load().Leaf.VerifyHostname(NodeName(node)); err != nil {
		return nil, fault.New(fault.InvalidParameter,
			"%s is not a certificate for node %d: it must include the DNS name %s", certFile, node,
			NodeName(node))
	}
	return c, nil
}

func newCredentials(node ident.NodeID, ca, cert, key []byte) (*Credentials, error) {
	c := &Credentials{node: node, roots: x509.NewCertPool()}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fault.New(fault.InvalidParameter,
			"the node's certificate is invalid: %v", err)
	}
	c.pair.Store(&pair)
	if !c.roots.AppendCertsFromPEM(ca) {
		return nil, fault.New(fault.InvalidParameter,
			"cannot parse the cluster's certificate authority; cluster.ca_file must be a PEM file")
	}
	return c, nil
}

// authority is the certificate authority of a secret: the same on every node, so
// nothing in it depends on when and where it is made.
func authority() *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "KalamDB cluster"},
		NotBefore: validFrom, NotAfter: validUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
}

func leafOf(node ident.NodeID, host string, now time.Time) *x509.Certificate {
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(max(now.UnixNano(), 2)),
		Subject:      pkix.Name{CommonName: NodeName(node)},
		NotBefore:    validFrom, NotAfter: validUntil,
		KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{
			x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth,
		},
		DNSNames: []string{NodeName(node)},
	}
	if ip := net.ParseIP(host); ip != nil {
		leaf.IPAddresses = []net.IP{ip}
	} else if host != "" {
		leaf.DNSNames = append(leaf.DNSNames, host)
	}
	return leaf
}

func encode(kind string, raw []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: raw})
}
