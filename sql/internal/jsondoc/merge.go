package jsondoc

// MergePatch applies a patch to target as RFC 7396 describes, and returns the result. It may
// modify target, and the result may share memory with both arguments.
func MergePatch(target, patch any) any {
	changes, ok := patch.(map[string]any)
	if !ok {
		return patch
	}
	object, ok := target.(map[string]any)
	if !ok {
		object = make(map[string]any, len(changes))
	}
	for key, change := range changes {
		if change == nil {
			delete(object, key)
		} else {
			object[key] = MergePatch(object[key], change)
		}
	}
	return object
}

// MergePreserve merges two documents without losing values, as JSON_MERGE_PRESERVE does. Objects
// are merged key by key, and anything else is concatenated into an array. It may modify a, and
// the result may share memory with both arguments.
func MergePreserve(a, b any) any {
	objectA, isObjectA := a.(map[string]any)
	objectB, isObjectB := b.(map[string]any)
	if !isObjectA || !isObjectB {
		return append(AsArray(a), AsArray(b)...)
	}
	for key, member := range objectB {
		if old, exists := objectA[key]; exists {
			member = MergePreserve(old, member)
		}
		objectA[key] = member
	}
	return objectA
}
