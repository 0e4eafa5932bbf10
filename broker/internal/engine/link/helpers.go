package link

// Distinct returns s without the elements whose key came before, s itself when there are none. A request that names
// one thing a million times would be answered a million times.
func Distinct[T any, K comparable](s []T, key func(*T) K) []T {
	if len(s) < 2 {
		return s
	}
	seen := make(map[K]struct{}, len(s))
	for i := range s {
		seen[key(&s[i])] = struct{}{}
	}
	if len(seen) == len(s) {
		return s
	}
	clear(seen)
	out := make([]T, 0, len(s))
	for i := range s {
		k := key(&s[i])
		if _, ok := seen[k]; !ok {
			seen[k] = struct{}{}
			out = append(out, s[i])
		}
	}
	return out
}

// Same is the key function of [Distinct] for comparable elements.
func Same[T any](v *T) T { return *v }

// Deref returns a nullable string of a message, and "" for null.
func Deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
