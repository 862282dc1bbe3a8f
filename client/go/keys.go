package sluice

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
)

const secretBytesMin = 16

var keyKind = regexp.MustCompile(`^[a-z0-9_]{1,8}$`)

// BuyerKey hashes a value with the shop's secret, which Sluice never gets. A drop can limit the units
// for each key. The value is the fingerprint from your payment provider, or an address that you have
// normalised. It is never a card number.
func BuyerKey(secret []byte, kind, value string) (string, error) {
	switch {
	case len(secret) < secretBytesMin:
		return "", fmt.Errorf("sluice: the secret for keys needs at least %d bytes", secretBytesMin)
	case !keyKind.MatchString(kind) || kind == "user":
		return "", errors.New(`sluice: the kind of a key has 1 to 8 small letters, digits or "_", and is not "user"`)
	case value == "":
		return "", errors.New("sluice: the value of a key must not be empty")
	}
	hash := func(message string) []byte {
		mac := hmac.New(sha256.New, secret)
		mac.Write([]byte(message))
		return mac.Sum(nil)
	}
	return fmt.Sprintf("%s:%x-%x", kind, hash("secret")[:4], hash(kind + ":" + value)[:8]), nil
}
