// A small client for Dunlin: it takes several endpoints, and retries what is safe to retry.
//
// README.md has the command that generates kvv1. The comments of proto/kv/v1/kv.proto are the reference.

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	kvv1 "dunlin/kv/v1"
)

// ErrOutcomeUnknown marks a write that may have been stored. For 10 minutes you can send the same request again.
// After any other error the call has certainly changed no key.
var ErrOutcomeUnknown = errors.New("outcome unknown")

// Store has the methods of both services. It is safe for concurrent use.
type Store struct {
	kvv1.KeyValueClient
	Admin kvv1.AdminClient
	nodes *nodes
}

// Dial does not wait for a connection. The options must include transport credentials.
func Dial(endpoints []string, options ...grpc.DialOption) (*Store, error) {
	if len(endpoints) == 0 {
		return nil, errors.New("no endpoints: give HOST:PORT of at least one node")
	}
	all := &nodes{}
	store := &Store{kvv1.NewKeyValueClient(all), kvv1.NewAdminClient(all), all}
	// By default gRPC receives 4 MiB, and a value alone may have that.
	options = append([]grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20))}, options...)
	for _, endpoint := range endpoints {
		connection, err := grpc.Dial(endpoint, options...)
		if err != nil {
			store.Close()
			return nil, err
		}
		all.connections = append(all.connections, connection)
	}
	return store, nil
}

func (s *Store) Close() {
	for _, connection := range s.nodes.connections {
		connection.Close()
	}
}

// Follow passes the updates of a watch to handle, until that returns false or the context ends. The first has no events: the
// watch has begun. request.Token stays current. OutOfRange means that it is too old.
//
// With request.Cluster it resumes at any node. Otherwise it resumes at the same node, because the token is valid only there.
func (s *Store) Follow(ctx context.Context, request *kvv1.WatchRequest, handle func(*kvv1.WatchResponse) bool) error {
	at, count := int(s.nodes.current.Load()), len(s.nodes.connections)
	outdated := map[int]bool{}
	for {
		err := followAt(ctx, s.nodes.connections[at], request, handle)
		failure, mayResume := failureIn(err), false
		switch status.Code(err) {
		case codes.OK:
			return nil
		case codes.Unimplemented:
			outdated[at] = true
			mayResume = request.Cluster && len(outdated) < count
		case codes.Unavailable, codes.ResourceExhausted:
			mayResume = request.Cluster || failure == nil || len(request.Token) > 0
		default:
			mayResume = failure == nil
		}
		if !mayResume || !sleep(ctx, time.Duration(200+failure.GetRetryAfterMs())*time.Millisecond) {
			return err
		}
		if request.Cluster {
			at = (at + 1) % count
		}
	}
}

// followAt reads one stream. It returns nil if handle wants no more.
func followAt(ctx context.Context, node *grpc.ClientConn, request *kvv1.WatchRequest, handle func(*kvv1.WatchResponse) bool) error {
	const longestSilence = 10 * time.Second // nodes send updates without events more often
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(longestSilence, cancel)
	defer silence.Stop()
	updates, err := kvv1.NewKeyValueClient(node).Watch(ctx, request)
	if err != nil {
		return err
	}
	for isFirst := true; ; isFirst = false {
		update, err := updates.Recv()
		if err != nil {
			return err
		}
		if isFirst && request.Cluster && !update.Cluster {
			return status.Errorf(codes.Unimplemented, "%s has no cluster-wide watch: upgrade it", node.Target())
		}
		silence.Stop()
		request.Token = update.Token
		if !handle(update) {
			return nil
		}
		silence.Reset(longestSilence)
	}
}

// nodes is what the generated clients take for a connection.
type nodes struct {
	connections []*grpc.ClientConn
	current     atomic.Int32
}

func (n *nodes) NewStream(ctx context.Context, stream *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	return n.connections[n.current.Load()].NewStream(ctx, stream, method, options...)
}

// Invoke sends the request to one node after another until one answers it, for at most 10 seconds.
//
// Each write gets a request id. All attempts with one id count as one write.
func (n *nodes) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	message := request.(proto.Message).ProtoReflect()
	fields := message.Descriptor().Fields()
	id, firstAttempt := fields.ByName("request_id"), fields.ByName("first_attempt")
	if id != nil && !message.Has(id) {
		random := make([]byte, 16)
		if _, err := rand.Read(random); err != nil {
			return err
		}
		message.Set(id, protoreflect.ValueOfBytes(random))
		message.Set(firstAttempt, protoreflect.ValueOfBool(true))
	}
	// The writes in a batch have no ids unless you set them, so a batch is not sent twice.
	_, isBatch := request.(*kvv1.BatchRequest)
	mayBeStored := false
	for {
		at := n.current.Load()
		var reached peer.Peer // stays empty if nothing was sent
		attempt, cancelAttempt := context.WithTimeout(ctx, 2*time.Second)
		err := n.connections[at].Invoke(attempt, method, request, response, append([]grpc.CallOption{grpc.Peer(&reached)}, options...)...)
		cancelAttempt()
		if id != nil && reached.Addr != nil {
			message.Clear(firstAttempt)
		}
		if err == nil {
			return nil
		}
		failure, code := failureIn(err), status.Code(err)
		isUnknown := reached.Addr != nil && (failure == nil || failure.Outcome != kvv1.Failure_NOT_APPLIED)
		mayBeStored = mayBeStored || (isUnknown && (id != nil || isBatch))
		// After any other failure, another node would say the same.
		mayRetry := failure == nil || isUnknown || code == codes.Unavailable || code == codes.ResourceExhausted
		if mayRetry {
			n.current.CompareAndSwap(at, (at+1)%int32(len(n.connections)))
		}
		if mayRetry && !(isBatch && mayBeStored) && sleep(ctx, time.Duration(50+failure.GetRetryAfterMs())*time.Millisecond) {
			continue
		}
		if mayBeStored {
			return fmt.Errorf("%w: %v", ErrOutcomeUnknown, err)
		}
		return err
	}
}

// failureIn returns what the node says about a failed call. Nil: the connection failed, and no node has answered.
func failureIn(err error) *kvv1.Failure {
	for _, detail := range status.Convert(err).Details() {
		if failure, ok := detail.(*kvv1.Failure); ok {
			return failure
		}
	}
	return nil
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(duration):
		return true
	}
}
