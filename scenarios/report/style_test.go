package report_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/brokerlab/brokerlab/internal/dev/browsertest"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// luminance returns the relative luminance of a variable of the open page's palette, as WCAG 2 defines it.
func luminance(t *testing.T, b *browsertest.Browser, variable string) float64 {
	t.Helper()
	value := eval[string](b, `getComputedStyle(document.body).getPropertyValue('--`+variable+`')`)
	var rgb [3]uint8
	if _, err := fmt.Sscanf(value, "#%2x%2x%2x", &rgb[0], &rgb[1], &rgb[2]); err != nil {
		t.Fatalf("--%s = %q: %v", variable, value, err)
	}
	linear := func(channel uint8) float64 {
		v := float64(channel) / 255
		if v <= 0.04045 {
			return v / 12.92
		}
		return math.Pow((v+0.055)/1.055, 2.4)
	}
	red, green, blue := linear(rgb[0]), linear(rgb[1]), linear(rgb[2])
	return 0.2126*red + 0.7152*green + 0.0722*blue
}

func TestThePaletteIsLegibleAndDarkOnlyOnADarkScreen(t *testing.T) {
	const textContrast, lineContrast = 4.5, 3 // the minimums of WCAG 2, level AA
	b := browsertest.Start(t)
	b.Open(savePage(t, &report.Page{}), browsertest.Widths()[1])
	for _, c := range []struct {
		media, scheme string
		wantDark      bool
	}{{"screen", "light", false}, {"screen", "dark", true}, {"print", "dark", false}} {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: c.scheme}}
		if _, err := chromedp.Call(b.Context(), emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: c.media, Features: features}); err != nil {
			t.Fatal(err)
		}
		if isDark := luminance(t, b, "ground") < luminance(t, b, "ink"); isDark != c.wantDark {
			t.Errorf("%s, %s: the page is dark = %t, want %t", c.media, c.scheme, isDark, c.wantDark)
		}
		checkContrast := func(colour, background string, want float64) {
			x, y := luminance(t, b, colour), luminance(t, b, background)
			if got := (max(x, y) + 0.05) / (min(x, y) + 0.05); got < want {
				t.Errorf("%s, %s: contrast of --%s on --%s = %.2f, want at least %g", c.media, c.scheme, colour, background, got, want)
			}
		}
		for _, text := range []string{"ink", "soft", "link", "good", "bad", "idle"} {
			for _, background := range []string{"ground", "surface", "muted-ground", "good-ground", "bad-ground", "idle-ground"} {
				checkContrast(text, background, textContrast)
			}
		}
		for _, line := range []string{
			"edge", "idle-line", "clients", "broker", "kernel", "other0", "other1", "other2", "other3", "other4", "other5", "other6", "other7",
		} {
			checkContrast(line, "surface", lineContrast)
		}
	}
}
