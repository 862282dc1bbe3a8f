package sluice

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Options are those of [NewShop]. Each has a default for its zero value.
type Options struct {
	// Token is that of an account.
	Token string
	// CAFile is a PEM file with the only certificate authorities to trust.
	CAFile string
	// TLS has further settings, such as the certificate of this client.
	TLS *tls.Config
	// Headers go with each request, such as the key of a gateway.
	Headers map[string]string
	// Timeout says how long a call is retried, unless its context ends sooner. The default is 5 s.
	Timeout time.Duration
	// AttemptTimeout says how long one node may take. The default is 2.5 s.
	AttemptTimeout time.Duration
	// CallsMax says how many holds, and how many payments, may wait. The default is 100,000.
	CallsMax int
	// Trace returns the traceparent of a call, which its events then have.
	Trace func(context.Context) string
}

// reservedHeaders describe one request, or would change how it or its response is read.
var reservedHeaders = strings.Fields(`accept-encoding connection content-encoding content-length content-type
	expect idempotency-key sluice-attempt sluice-given-up sluice-lane sluice-protocol te traceparent
	transfer-encoding upgrade`)

var (
	headerName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")
	printable  = regexp.MustCompile(`^[ -~]+$`)
)

func (o *Options) fillDefaults() error {
	if o.Timeout < 0 || o.AttemptTimeout < 0 || o.CallsMax < 0 {
		return errors.New("sluice: Timeout, AttemptTimeout and CallsMax must not be negative")
	}
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	o.AttemptTimeout = cmp.Or(o.AttemptTimeout, 2500*time.Millisecond)
	o.CallsMax = cmp.Or(o.CallsMax, 100_000)
	return nil
}

// readURLs returns what stands before /v1 for each node. No error shows a URL, which may have a secret.
func (o *Options) readURLs(nodes string) ([]string, error) {
	needsTLS := o.CAFile != "" || o.TLS != nil || strings.Contains(nodes, "https://")
	var urls []string
	for node := range strings.SplitSeq(nodes, ",") {
		node = strings.TrimSpace(node)
		parsed, err := url.Parse(node)
		switch {
		case err != nil || parsed.Host == "" || strings.ContainsAny(node, "@?#") ||
			(parsed.Scheme != "http" && parsed.Scheme != "https"):
			return nil, errors.New("sluice: each node needs the URL of its HTTP port, such as http://127.0.0.1:7380")
		case needsTLS && parsed.Scheme != "https":
			return nil, errors.New("sluice: with CAFile, TLS or an https:// node, each URL needs https://")
		}
		urls = append(urls, strings.TrimSuffix(strings.TrimSuffix(node, "/"), "/v1"))
	}
	return urls, nil
}

// commonHeader shows no value in an error, because that may be a secret.
func (o *Options) commonHeader() (http.Header, error) {
	header := http.Header{}
	if token := strings.TrimSpace(o.Token); printable.MatchString(token) {
		header.Set("Authorization", "Bearer "+token)
	} else if token != "" {
		return nil, errors.New("sluice: the token has an invalid character")
	}
	for name, value := range o.Headers {
		switch value = strings.TrimSpace(value); {
		case !headerName.MatchString(name):
			return nil, errors.New("sluice: the name of a header is empty, or has an invalid character")
		case slices.Contains(reservedHeaders, strings.ToLower(name)):
			return nil, fmt.Errorf("sluice: the header %s is reserved for the client", name)
		case header.Get(name) != "":
			return nil, fmt.Errorf("sluice: the header %s is set twice: check Headers and Token", name)
		case !printable.MatchString(value):
			return nil, fmt.Errorf("sluice: the header %s needs a text of printable ASCII characters", name)
		}
		header.Set(name, value)
	}
	header.Set("User-Agent", strings.TrimSpace(header.Get("User-Agent")+" sluice-go/"+Version))
	header.Set("Accept", cmp.Or(header.Get("Accept"), "*/*"))
	header.Set("Sluice-Protocol", "7")
	return header, nil
}

// newTransport takes no proxy from the environment, so it contacts only the given addresses.
func (o *Options) newTransport() (*http.Transport, error) {
	config := cmp.Or(o.TLS.Clone(), &tls.Config{})
	if o.CAFile != "" {
		pem, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, fmt.Errorf("sluice: cannot read CAFile: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(strings.ReplaceAll(string(pem), "\ufeff", ""))) {
			return nil, fmt.Errorf("sluice: %s has no certificate in PEM and UTF-8", o.CAFile)
		}
	}
	// A request that is called off closes its connection, so no other may share that.
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Transport{
		TLSClientConfig: config, Protocols: protocols, DisableCompression: true,
		TLSHandshakeTimeout: o.AttemptTimeout, MaxIdleConnsPerHost: singlesMax, IdleConnTimeout: time.Minute,
		WriteBufferSize: 16 << 10, ReadBufferSize: 16 << 10,
	}, nil
}
