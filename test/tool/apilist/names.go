package main

import (
	"go/types"
	"slices"
)

// exportedNames returns the types of the package's exported declarations, and of the exported fields and methods
// of its types as Type.Name. That includes those which an alias or an embedded field exposes.
func exportedNames(pkg *types.Package) map[string]types.Type {
	names := map[string]types.Type{}
	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		names[name] = object.Type()
		if _, isType := object.(*types.TypeName); !isType {
			continue
		}
		members := slices.Concat(methods(object.Type()), fields(object.Type(), map[*types.Struct]bool{}))
		for _, member := range members {
			if member.Exported() {
				names[name+"."+member.Name()] = member.Type()
			}
		}
	}
	return names
}

func methods(t types.Type) []types.Object {
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	var found []types.Object
	for method := range types.NewMethodSet(t).Methods() {
		found = append(found, method.Obj())
	}
	return found
}

// fields returns the fields of a struct and of the structs that it embeds.
func fields(t types.Type, visited map[*types.Struct]bool) []types.Object {
	if pointer, isPointer := t.(*types.Pointer); isPointer {
		t = pointer.Elem()
	}
	structure, isStruct := t.Underlying().(*types.Struct)
	if !isStruct || visited[structure] {
		return nil
	}
	visited[structure] = true
	var found []types.Object
	for field := range structure.Fields() {
		found = append(found, field)
		if field.Embedded() {
			found = append(found, fields(field.Type(), visited)...)
		}
	}
	return found
}
