package admin

// SendWithRetry is for tests that need admintest, which imports this package.
var SendWithRetry = sendWithRetry
