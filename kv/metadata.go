package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
)

// LoadJSON decodes the JSON metadata saved under name into v. It returns false if nothing is saved under that
// name. The what argument describes the data in error messages.
func LoadJSON(ctx context.Context, meta Metadata, name, what string, v any) (bool, error) {
	data, err := meta.LoadMeta(ctx, name)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("load %s: %w", what, err)
	}
	if err := json.Unmarshal(data, v); err != nil {
		return false, fmt.Errorf("load %s: %w: %w", what, ErrCorrupt, err)
	}
	return true, nil
}

// SaveJSON saves v as JSON metadata under name, replacing any previous value. The what argument describes the
// data in error messages.
func SaveJSON(ctx context.Context, meta Metadata, name, what string, v any) error {
	data, err := json.Marshal(v)
	if err == nil {
		err = meta.SaveMeta(ctx, name, data)
	}
	if err != nil {
		return fmt.Errorf("save %s: %w", what, err)
	}
	return nil
}
