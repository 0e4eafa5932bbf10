package inspect

import "github.com/brokerlab/brokerlab/internal/webui"

// labSection returns the picture of a lab for the page, and the function that releases it.
func labSection(string) (webui.Section, func() error, error) {
	return nil, func() error { return nil }, nil
}
