package wiring

import "context"

type seedAliasesKey struct{}

// WithSeedAliases gives further IDs to the file that a LoadOnce with the returned context loads. They travel in the
// context, because a field of server.Seed or node.Seed would be a permanent part of the API.
func WithSeedAliases(ctx context.Context, ids []string) context.Context {
	return context.WithValue(ctx, seedAliasesKey{}, ids)
}

// SeedAliases returns the IDs of [WithSeedAliases], or nil.
func SeedAliases(ctx context.Context) []string {
	ids, _ := ctx.Value(seedAliasesKey{}).([]string)
	return ids
}
