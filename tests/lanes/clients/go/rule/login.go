package rule

import (
	"crypto/tls"
	"crypto/x509"
	"os"
)

// Login is what the README's section "TLS and logins" gives a client. The configuration is nil for a plain connection.
func Login() (config *tls.Config, user, password string) {
	path := os.Getenv("CLIENT_CA")
	if path == "" {
		return nil, "", ""
	}
	authority, err := os.ReadFile(path)
	Must(err)
	config = &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	return config, os.Getenv("CLIENT_USER"), os.Getenv("CLIENT_PASSWORD")
}
