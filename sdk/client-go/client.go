// Package client calls a Caxton server, or the nodes of a cluster.
//
// Calls that are safe to repeat are repeated when a node is lost or refuses for now. A call may take until the deadline
// of its context, or for the time of [WithTimeout] if the context has none. Failed calls return an [*Error].
package client

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"time"

	"caxton/client/caxtonv1"
)

// byteOrderMark is put at the start of a file by some editors.
const byteOrderMark = "\ufeff"

// Client is safe for use by several goroutines. Its fields offer all methods of the API.
type Client struct {
	Access      caxtonv1.AccessServiceClient
	Actors      caxtonv1.ActorServiceClient
	Agents      caxtonv1.AgentServiceClient
	Audit       caxtonv1.AuditServiceClient
	Cluster     caxtonv1.ClusterServiceClient
	DeadLetters caxtonv1.DeadLetterServiceClient
	Flags       caxtonv1.FlagServiceClient
	History     caxtonv1.HistoryServiceClient
	Backups     caxtonv1.BackupServiceClient
	Logins      caxtonv1.LoginServiceClient
	Messages    caxtonv1.MessageServiceClient
	Namespaces  caxtonv1.NamespaceServiceClient
	Node        caxtonv1.NodeServiceClient
	Releases    caxtonv1.ReleaseServiceClient
	Schedules   caxtonv1.ScheduleServiceClient
	Secrets     caxtonv1.SecretServiceClient
	State       caxtonv1.StateServiceClient
	Supervisor  caxtonv1.SupervisorServiceClient
	Tasks       caxtonv1.TaskServiceClient
	Tokens      caxtonv1.TokenServiceClient

	channel *channel
}

type settings struct {
	token       string
	tokenSource func(context.Context) (string, error)
	cert, key   []byte
	ca          []byte
	tlsName     string
	name        string
	inOrder     bool
	timeout     time.Duration
	attemptsMax int
}

// Option is an option of [New].
type Option func(*settings)

// WithToken sets the token that the server has created for this program. It is needed if the server has any tokens.
func WithToken(token string) Option {
	return func(s *settings) { s.token = trimToken(token) }
}

// WithCA sets the certificates to trust, in PEM. They are needed if the server's is not from a public authority.
func WithCA(pem []byte) Option {
	return func(s *settings) { s.ca = bytes.TrimPrefix(pem, []byte(byteOrderMark)) }
}

// WithTLSName sets the name for which the certificate must be valid, if it is not the host of the endpoint: for a
// forwarded port, for example.
func WithTLSName(name string) Option { return func(s *settings) { s.tlsName = name } }

// WithName sets the name that is shown as the sender of messages. With a token, the sender is the name of the token,
// and this name can only add a suffix: shop:worker-1.
func WithName(name string) Option { return func(s *settings) { s.name = name } }

// WithTimeout sets the time of a call whose context has no deadline, including its retries. It is also the time for
// which a subscription may be interrupted. The default is 30 seconds.
func WithTimeout(timeout time.Duration) Option { return func(s *settings) { s.timeout = timeout } }

// WithAttemptsMax limits the attempts of a call, including the first. By default, only the time ends the retries. If a
// node fails, trying the other nodes is part of the same attempt.
func WithAttemptsMax(attempts int) Option { return func(s *settings) { s.attemptsMax = attempts } }

// InOrder starts with the first endpoint. By default, a client starts with a random one, so that many clients spread
// over the nodes.
func InOrder() Option { return func(s *settings) { s.inOrder = true } }

// New returns a client, which connects at its first call. endpoints is host:port, or https://host:port for TLS. For a
// cluster, it has the addresses of several nodes with commas between them.
func New(endpoints string, options ...Option) (*Client, error) {
	s := settings{timeout: 30 * time.Second, attemptsMax: math.MaxInt}
	for _, option := range options {
		option(&s)
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	parsed, err := parseEndpoints(endpoints)
	if err != nil {
		return nil, err
	}
	nodes, err := newNodes(parsed, s)
	if err != nil {
		return nil, err
	}
	ch := &channel{settings: s, nodes: nodes, closed: make(chan struct{})}
	return &Client{
		Access:      caxtonv1.NewAccessServiceClient(ch),
		Actors:      caxtonv1.NewActorServiceClient(ch),
		Agents:      caxtonv1.NewAgentServiceClient(ch),
		Audit:       caxtonv1.NewAuditServiceClient(ch),
		Cluster:     caxtonv1.NewClusterServiceClient(ch),
		DeadLetters: caxtonv1.NewDeadLetterServiceClient(ch),
		Flags:       caxtonv1.NewFlagServiceClient(ch),
		History:     caxtonv1.NewHistoryServiceClient(ch),
		Backups:     caxtonv1.NewBackupServiceClient(ch),
		Logins:      caxtonv1.NewLoginServiceClient(ch),
		Messages:    caxtonv1.NewMessageServiceClient(ch),
		Namespaces:  caxtonv1.NewNamespaceServiceClient(ch),
		Node:        caxtonv1.NewNodeServiceClient(ch),
		Releases:    caxtonv1.NewReleaseServiceClient(ch),
		Schedules:   caxtonv1.NewScheduleServiceClient(ch),
		Secrets:     caxtonv1.NewSecretServiceClient(ch),
		State:       caxtonv1.NewStateServiceClient(ch),
		Supervisor:  caxtonv1.NewSupervisorServiceClient(ch),
		Tasks:       caxtonv1.NewTaskServiceClient(ch),
		Tokens:      caxtonv1.NewTokenServiceClient(ch),
		channel:     ch,
	}, nil
}

// Close closes the connections and always returns nil. Calls in flight and subscriptions fail with [ErrClosed].
func (c *Client) Close() error {
	c.channel.close()
	return nil
}

func (s settings) check() error {
	switch {
	case s.timeout <= 0:
		return fmt.Errorf("WithTimeout needs more than 0, found %s", s.timeout)
	case s.attemptsMax < 1:
		return fmt.Errorf("WithAttemptsMax needs 1 or more, found %d", s.attemptsMax)
	case !isTokenText(s.token):
		return errTokenText
	}
	return nil
}
