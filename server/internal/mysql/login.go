package mysql

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Logins use caching_sha2_password, always with its full authentication: the client sends the
// password itself, over TLS or encrypted with the server's RSA key, and the auth service checks it
// against the argon2 hash.
//
// The plugin's fast path is left out on purpose. It needs a SHA-256 hash of each password in
// memory, and it answers a wrong guess with "use full authentication" rather than with a failure,
// so guesses would not count towards the lockout.

const (
	protocolVersion = 10
	serverVersion   = result.MySQLVersion
	authPlugin      = "caching_sha2_password"
	nonceSize       = 20
	// maxLoginPacket bounds what a client can send before it has logged in.
	maxLoginPacket = 16 << 10

	// Messages of the plugin.
	requestPublicKey   = 2
	fullAuthentication = 4
)

// handshake greets the client and logs it in.
func (c *conn) handshake() error {
	c.deadline = c.opened.Add(c.server.opts.LoginTimeout)
	c.writeGreeting()
	packet, err := c.exchange()
	if err == nil && isSSLRequest(packet) {
		if err = c.startTLS(); err == nil {
			packet, err = c.read(maxLoginPacket)
		}
	}
	if err != nil {
		return err
	}
	req, err := parseHandshake(packet)
	if err != nil {
		return err
	}
	if c.server.opts.RequireTLS && !c.encrypted() && !c.loopback {
		return fault.New(fault.PermissionDenied, "this server requires TLS (mysql.require_tls); "+
			"turn on SSL in the client").WithMySQL(fault.MySQLInsecureTransport)
	}
	c.capabilities, c.multiStatements = req.capabilities, req.capabilities&capMultiStatements != 0
	if err := c.login(req); err != nil {
		return err
	}
	return c.flush()
}

func (c *conn) writeGreeting() {
	copy(c.nonce[:], rand.Text()) // clients treat the nonce as a C string
	b := append(c.begin(), protocolVersion)
	b = append(b, serverVersion+"\x00"...)
	b = binary.LittleEndian.AppendUint32(b, c.id)
	b = append(append(b, c.nonce[:8]...), 0)
	b = binary.LittleEndian.AppendUint16(b, serverCapabilities&0xffff)
	b = append(b, collationUTF8MB4)
	b = binary.LittleEndian.AppendUint16(b, statusAutocommit)
	b = binary.LittleEndian.AppendUint16(b, serverCapabilities>>16)
	b = append(append(b, nonceSize+1), make([]byte, 10)...)
	b = append(append(b, c.nonce[8:]...), 0)
	c.end(append(b, authPlugin+"\x00"...))
}

// exchange sends the pending packets of a login, and returns the client's reply.
func (c *conn) exchange() ([]byte, error) {
	if err := c.flush(); err != nil {
		return nil, err
	}
	return c.read(maxLoginPacket)
}

// prefetchedConn is a connection from which some bytes were read too early.
type prefetchedConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (c prefetchedConn) Read(p []byte) (int, error) { return c.from.Read(p) }

func (c *conn) startTLS() error {
	if err := c.socket.SetDeadline(c.deadline); err != nil {
		return err
	}
	secure := tls.Server(prefetchedConn{c.socket, c.in}, c.server.tls)
	c.attach(secure)
	return secure.HandshakeContext(c.life)
}

func (c *conn) encrypted() bool { return c.net != c.socket }

// changeUser handles COM_CHANGE_USER. If it fails, the connection ends, so a pool can never go on
// with the previous user's identity.
func (c *conn) changeUser(args []byte) error {
	req, err := parseChangeUser(args, c.capabilities)
	if err != nil {
		return err
	}
	c.deadline = time.Now().Add(c.server.opts.LoginTimeout)
	return c.login(req)
}

// login authenticates the client before c.deadline, starts a new session, and writes the OK packet.
func (c *conn) login(req loginRequest) error {
	ctx, cancel := context.WithDeadline(auth.WithSource(c.life, c.host), c.deadline)
	defer cancel()
	password, err := c.readPassword(ctx, req)
	if err != nil {
		return err
	}
	id, err := c.authenticate(ctx, req.user, password)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "access denied for user '%s'",
			fault.Excerpt(req.user, 64))
	}
	if err := c.server.admit(c, id); err != nil {
		return err
	}
	c.deadline = time.Time{}
	c.startSession(id, req.program)
	if req.database != "" {
		if err := c.useDatabase(req.database); err != nil {
			return err
		}
	}
	c.writeOK()
	return nil
}

// readPassword runs the plugin's exchange. It returns "" if the client has no password.
func (c *conn) readPassword(ctx context.Context, req loginRequest) (string, error) {
	if req.capabilities&capPluginAuth == 0 {
		return "", fault.New(fault.Unsupported, "the client does not support %s; upgrade it",
			authPlugin).WithMySQL(fault.MySQLAuthNotSupported)
	}
	if req.plugin != authPlugin {
		b := append(append(c.begin(), headerAuthSwitch), authPlugin+"\x00"...)
		c.end(append(append(b, c.nonce[:]...), 0))
		scrambled, err := c.exchange()
		if err != nil {
			return "", err
		}
		req.noPassword = isEmptyPassword(scrambled)
	}
	if req.noPassword {
		return "", nil
	}
	c.end(append(c.begin(), headerAuthData, fullAuthentication))
	reply, err := c.exchange()
	switch {
	case err != nil:
		return "", err
	case bytes.Equal(reply, []byte{requestPublicKey}):
		return c.readEncryptedPassword(ctx)
	case !c.encrypted() && len(reply) == passwordKeyBits/8: // it has the key from an earlier login
		return c.server.passwords.decrypt(ctx, reply, c.nonce[:])
	case !c.encrypted():
		return "", fault.New(fault.InvalidCredentials, "the password must be sent over TLS, or "+
			"encrypted with the public key that the server sends; turn on SSL or key retrieval")
	}
	return string(bytes.TrimSuffix(reply, []byte{0})), nil
}

func (c *conn) readEncryptedPassword(ctx context.Context) (string, error) {
	key, err := c.server.passwords.publicPEM()
	if err != nil {
		return "", err
	}
	c.end(append(append(c.begin(), headerAuthData), key...))
	encrypted, err := c.exchange()
	if err != nil {
		return "", err
	}
	return c.server.passwords.decrypt(ctx, encrypted, c.nonce[:])
}

// authenticate checks a password, an access token or an API key.
func (c *conn) authenticate(ctx context.Context, user, password string) (engine.Identity, error) {
	service := c.server.opts.Engine.Auth()
	switch {
	case password == "" && c.server.opts.Dev && c.loopback:
		return service.Trusted(ctx, user)
	case password == "":
		return engine.Identity{}, fault.New(fault.AuthRequired,
			"no password was sent; use the account's password, a token or an API key")
	case !looksLikeToken(password):
		return service.Basic(ctx, user, password)
	}
	id, err := service.Verify(ctx, password)
	if fault.Is(err, fault.InvalidCredentials) { // a password may look like a token
		id, err := service.Basic(ctx, user, password)
		if err == nil || fault.Is(err, fault.MFARequired) || fault.Is(err, fault.AccountSuspended) {
			return id, err
		}
	}
	if err == nil && user != "" && user != string(id.Caller) {
		return engine.Identity{}, fault.New(fault.InvalidCredentials,
			"the token or API key belongs to user %s; use that name, or none", id.Caller)
	}
	return id, err
}

// looksLikeToken reports whether s has the form of an API key or a JWT.
func looksLikeToken(s string) bool {
	dots := strings.Count(s, ".")
	return dots == 1 && strings.HasPrefix(s, "kalam_") || dots == 2 && strings.HasPrefix(s, "ey")
}

// startSession replaces the session and all else that belongs to the previous user.
func (c *conn) startSession(id engine.Identity, program string) {
	db := c.server.opts.Engine
	if c.session != nil {
		c.session.Close()
	}
	c.session = db.NewMySQLSession(engine.MySQLOptions{
		ConnectionID: c.id, Host: c.host, FoundRows: c.capabilities&capFoundRows != 0,
		Variables: c.server.variables, Status: c.statusVariables,
		Dumping: program == "mysqldump" || program == "mariadb-dump" || program == "mydumper",
	})
	c.mayHoldLocks = false
	c.mu.Lock()
	c.who, c.lastUsed = id, time.Now()
	c.endsAt = time.Now().Add(time.Until(id.ExpiresAt))
	c.mu.Unlock()
	payer := memory.PayerOf(id.Caller, id.Role, id.Acting())
	c.closeStatements()
	for _, account := range []*memory.Account{&c.memory, &c.statementMemory} {
		account.Close()
		account.Open(db.MemoryBudget(), payer)
	}
}

// statusVariables returns the rows of SHOW STATUS.
func (c *conn) statusVariables() map[string]string {
	stats := c.server.Stats()
	status := map[string]string{
		"Questions":         strconv.FormatInt(stats.Commands, 10),
		"Threads_connected": strconv.Itoa(stats.Connections),
		"Uptime":            strconv.Itoa(int(time.Since(c.server.started).Seconds())),
		"Ssl_cipher":        "",
		"Ssl_version":       "",
	}
	if secure, ok := c.net.(*tls.Conn); ok {
		state := secure.ConnectionState()
		status["Ssl_cipher"] = tls.CipherSuiteName(state.CipherSuite)
		status["Ssl_version"] = strings.Replace(tls.VersionName(state.Version), " ", "v", 1)
	}
	return status
}
