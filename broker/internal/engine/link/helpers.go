package link

// Distinct returns s with only the first element for each key, or s itself if there are no duplicates. The engine uses
// it so that a request that repeats one name many times cannot cause a huge response.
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

// Identity returns *v. It is the key function of [Distinct] for comparable elements.
func Identity[T any](v *T) T { return *v }

// Deref returns the value of a nullable string, or "" if it is null.
func Deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
