package conntimeline

// Dynamic returns the dynamic configs that a broker has now, as they were given to [Recorder.Configure].
func (r *Recorder) Dynamic(node string) map[string]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	configs := map[string]string{}
	for _, c := range r.changes {
		switch {
		case c.node != node || c.key == stoppedKey:
		case c.value == "":
			delete(configs, c.key)
		default:
			configs[c.key] = c.value
		}
	}
	return configs
}
