// A shopping cart, a session and a watch. Usage: go run . HOST:PORT HOST:PORT
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"google.golang.org/grpc"

	kvv1 "dunlin/kv/v1"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("expected the addresses of two nodes: HOST:PORT HOST:PORT")
	}
	ctx := context.Background()
	// For TLS, pass grpc.WithTransportCredentials instead.
	here, there := must(Dial(os.Args[1:2], grpc.WithInsecure())), must(Dial(os.Args[2:3], grpc.WithInsecure()))
	defer here.Close()
	defer there.Close()

	// A cart is a map of counters, so what is added at different nodes adds up.
	must(here.Admin.CreateBucket(ctx, &kvv1.Bucket{Name: "cart-items", Policy: "map"}))
	addApples := func(count int64) *kvv1.UpdateRequest {
		apples := &kvv1.Leaf{Path: [][]byte{[]byte("apples")}, Policy: "counter"}
		return &kvv1.UpdateRequest{Bucket: "cart-items", Key: []byte("ed"), Leaf: apples, Operation: &kvv1.UpdateRequest_Add{Add: count}}
	}
	must(here.Update(ctx, addApples(2)))
	must(there.Update(ctx, addApples(1)))
	cart := must(here.Leaves(ctx, &kvv1.LeavesRequest{Bucket: "cart-items", Key: []byte("ed")}))

	// With the session of a write, a read at ONE sees that write at any node. An empty session begins one; nil does not.
	key, one := []byte("login:ed"), kvv1.Level_LEVEL_ONE
	written := must(here.Put(ctx, &kvv1.PutRequest{Key: key, Value: []byte("Ed"), TtlMs: 1_800_000, Level: one, Session: []byte{}}))
	login := must(there.Get(ctx, &kvv1.GetRequest{Key: key, Level: one, Session: written.Session}))

	// A watch reports what changes after its first update.
	orders := &kvv1.WatchRequest{What: &kvv1.WatchRequest_Prefix{Prefix: []byte("order:ed")}, Cluster: true}
	hasBegun := false
	err := there.Follow(ctx, orders, func(update *kvv1.WatchResponse) bool {
		if !hasBegun {
			hasBegun = true
			must(here.Put(ctx, &kvv1.PutRequest{Key: []byte("order:ed"), Value: []byte("paid")}))
		}
		for _, order := range update.Events {
			fmt.Printf("%s has %s for %s apples\n", login.Values[0], order.Shown[0].Value, cart.Entries[0].Value)
		}
		return len(update.Events) == 0
	})
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
