package webui

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// The defaults of [Listen]. Port 0 is any free port.
const (
	DefaultAddress  = "127.0.0.1:0"
	DefaultInterval = 2 * time.Second
)

const (
	readTimeout    = 10 * time.Second
	writeTimeout   = 30 * time.Second
	idleTimeout    = time.Minute
	detailTimeout  = 20 * time.Second
	maxHeaderBytes = 64 << 10

	// refreshHeader marks the requests of refresh.js.
	refreshHeader = "Brokerlab-Refresh"

	// Charts need style attributes.
	contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; style-src-attr 'unsafe-inline'; connect-src 'self'; " +
		"img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

//go:embed *.css *.js page.gohtml
var assets embed.FS

// ErrAddress is in the error for an address that [Listen] does not accept.
var ErrAddress = errors.New("invalid address")

// Server serves the page. Safe for concurrent use.
type Server struct {
	http      *http.Server
	address   string
	token     string
	interval  time.Duration
	templates *template.Template
	style     []byte
	ended     chan struct{} // closed by End

	mu      sync.RWMutex // guards sampler; a request holds it while it uses the target
	sampler *sampler
}

// Listen starts a server on a loopback address. The server shows an empty page until [Server.Show] is called, and runs
// until [Server.Close]. The interval parameter is the time between samples.
func Listen(address string, interval time.Duration) (*Server, error) {
	addrPort, err := loopback(address)
	if err != nil {
		return nil, err
	}
	s := &Server{token: rand.Text(), interval: interval, ended: make(chan struct{})}
	if s.templates, err = template.ParseFS(assets, "page.gohtml"); err != nil {
		return nil, fmt.Errorf("parse the page's template: %w", err)
	}
	if s.style, err = styleSheet(); err != nil {
		return nil, fmt.Errorf("read the page's style sheets: %w", err)
	}
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(addrPort))
	if err != nil {
		return nil, fmt.Errorf("serve the page: %w", err)
	}
	s.address = l.Addr().String()
	s.sampler = startSampler(Target{}, interval)
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.serve), MaxHeaderBytes: maxHeaderBytes,
		ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
	}
	go s.http.Serve(l) //nolint:errcheck // Serve retries temporary accept errors, and returns when the server is closed
	return s, nil
}

func loopback(address string) (netip.AddrPort, error) {
	literal := address
	if port, ok := strings.CutPrefix(address, "localhost:"); ok {
		literal = "127.0.0.1:" + port
	}
	at, err := netip.ParseAddrPort(literal)
	if err != nil || !at.Addr().IsLoopback() {
		return at, fmt.Errorf("%w %q: use a loopback address and a port, such as 127.0.0.1:8080. The page has no TLS: "+
			"to see it from another machine, forward the port with ssh -L 8080:127.0.0.1:8080 HOST", ErrAddress, address)
	}
	return at, nil
}

func styleSheet() ([]byte, error) {
	style := []byte(report.Style())
	names, err := fs.Glob(assets, "*.css")
	for _, name := range names {
		sheet, failed := assets.ReadFile(name)
		style, err = append(style, sheet...), errors.Join(err, failed)
	}
	return style, err
}

// URL returns the page's address, which contains the token.
func (s *Server) URL() string { return "http://" + s.address + "/" + s.token + "/" }

// Show replaces the target and discards the history. When it returns, the previous target is no longer in use.
func (s *Server) Show(t Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sampler.stop()
	s.sampler = startSampler(t, s.interval)
}

// End replaces the target with its last sample, and sends that to the open pages at once. Call it at most once.
func (s *Server) End(ctx context.Context, t Target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sampler.stop()
	s.sampler = newSampler(t)
	s.sampler.take(ctx)
	close(s.ended)
}

// awaitRefresh holds a refresh until it is due, or until [Server.End]. The server keeps the time, because a browser delays the
// timers of a hidden tab by up to a minute, and that tab would miss the end of a run.
func (s *Server) awaitRefresh(ctx context.Context) {
	select {
	case <-time.After(s.interval):
	case <-s.ended:
	case <-ctx.Done():
	}
}

// Close stops serving. When it returns, the target is no longer in use.
func (s *Server) Close() error {
	err := s.http.Close()
	s.Show(Target{})
	return err
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("Cache-Control", "no-store")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	token, name, slash := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case !localHost(r.Host):
		http.Error(w, "invalid Host header: open the page at localhost or a loopback address", http.StatusForbidden)
	case subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) != 1:
		http.Error(w, "missing or wrong token: open the URL that brokerlab printed", http.StatusForbidden)
	case r.Method != http.MethodGet:
		h.Set("Allow", http.MethodGet)
		http.Error(w, "the page is read-only", http.StatusMethodNotAllowed)
	case !slash:
		http.Redirect(w, r, "/"+s.token+"/", http.StatusFound)
	default:
		s.route(w, r, name)
	}
}

// localHost refuses the names that DNS rebinding needs. Any port is accepted, because a forward may change it.
func localHost(header string) bool {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = strings.Trim(header, "[]")
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.IsLoopback() || strings.EqualFold(host, "localhost")
}

// route serves the style sheet, a script or a page. The name parameter selects which, and is "" for the main page.
func (s *Server) route(w http.ResponseWriter, r *http.Request, name string) {
	switch name {
	case "style.css":
		w.Header().Set("Content-Type", "text/css; charset=utf-8")
		_, _ = w.Write(s.style) // a write fails only if the browser has disconnected
	case "form.js", "refresh.js":
		http.ServeFileFS(w, r, assets, name) //nolint:gosec // name is one of the two above
	case "", "connection":
		if r.Header.Get(refreshHeader) != "" {
			s.awaitRefresh(r.Context())
		}
		page, err := s.render(r, name)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write(page) //nolint:gosec // html/template has escaped the page
	default:
		http.NotFound(w, r)
	}
}

func (s *Server) render(r *http.Request, name string) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := newPage(s.sampler.target, s.sampler.latest.Load(), s.interval, r.URL.Query())
	if name == "" {
		return p.overview(s.templates)
	}
	// Cancelling a request to a broker would close the connection that the source holds.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), detailTimeout)
	defer cancel()
	return p.connection(ctx, s.templates)
}
