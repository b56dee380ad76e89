package tlsconfig

import (
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"hash"
	"strings"

	"github.com/youmark/pkcs8"
)

// ReadPair reads a certificate chain and its private key from PEM files. password decrypts an
// encrypted key and is ignored otherwise. An error is a *FileError.
func ReadPair(certFile, keyFile, password string) (tls.Certificate, error) {
	certPEM, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, &FileError{"certfile", fmt.Errorf("certfile: %w", err)}
	}
	keyPEM, err := ReadPEM(keyFile)
	if err == nil {
		keyPEM, err = decrypted(keyPEM, password)
	}
	if err != nil {
		return tls.Certificate{}, &FileError{"keyfile", fmt.Errorf("keyfile %s: %w", keyFile, err)}
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		if _, bad := ReadCertificates(certFile); bad != nil {
			return tls.Certificate{}, &FileError{"certfile", fmt.Errorf("certfile: %w", bad)}
		}
		return tls.Certificate{}, &FileError{"keyfile", fmt.Errorf("keyfile %s, certfile %s: %w", keyFile, certFile, err)}
	}
	return pair, nil
}

var (
	errPassword = errors.New("cannot decrypt the key: its password is missing or wrong")
	errDamaged  = errors.New("the encrypted key is damaged")
)

// decrypted returns the PEM text with its private key decrypted. It supports PEM encryption (RFC
// 1423) and PKCS #8 with PBES2: PBKDF2 or scrypt, and AES or 3DES, or with the 3DES schemes of PKCS #12.
func decrypted(text []byte, password string) ([]byte, error) {
	for rest := text; ; {
		var b *pem.Block
		b, rest = pem.Decode(rest)
		if b == nil {
			return text, nil // X509KeyPair reports a missing key
		}
		switch {
		case b.Type == "ENCRYPTED PRIVATE KEY":
			der, err := openPKCS8(b.Bytes, password)
			if err != nil {
				return nil, err
			}
			return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
		//lint:ignore SA1019 keys that exist are encrypted that way; the file is the operator's own
		case strings.HasSuffix(b.Type, "PRIVATE KEY") && x509.IsEncryptedPEMBlock(b):
			//lint:ignore SA1019 as above
			der, err := x509.DecryptPEMBlock(b, []byte(password))
			// One of 256 wrong passwords is not detected by DecryptPEMBlock.
			var key struct{ Version int }
			if _, bad := asn1.Unmarshal(der, &key); err != nil || bad != nil {
				return nil, errPassword
			}
			return pem.EncodeToMemory(&pem.Block{Type: b.Type, Bytes: der}), nil
		case strings.HasSuffix(b.Type, "PRIVATE KEY"):
			return text, nil
		}
	}
}

// openPKCS8 returns the decrypted key in DER.
//
// Spec: RFC 8018 §6.2, RFC 5958 §3.
func openPKCS8(der []byte, password string) (plain []byte, err error) {
	if password == "" { // pkcs8 would treat the key as unencrypted
		return nil, errPassword
	}
	if plain, ok, err := openPKCS12(der, password); ok {
		return plain, err
	}
	defer func() {
		if recover() != nil { // pkcs8 does not check the lengths of the IV and the ciphertext
			plain, err = nil, errDamaged
		}
	}()
	key, err := pkcs8.ParsePKCS8PrivateKey(der, []byte(password))
	switch {
	case err == nil:
		return x509.MarshalPKCS8PrivateKey(key)
	case strings.Contains(err.Error(), "incorrect password"): // pkcs8 has no error values
		return nil, errPassword
	}
	return nil, fmt.Errorf("encryption of the key is not supported (%w); convert it with openssl pkcs8 -topk8 -v2 aes256", err)
}

func init() {
	pkcs8.RegisterKDF(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}, func() pkcs8.KDFParameters { return new(pbkdf2Params) })
}

// pbkdf2Params replaces the PBKDF2 parameters of package pkcs8, which lack KeyLength, SHA-384,
// SHA-512 and a limit on iterations.
//
// Spec: RFC 8018 §A.2.
type pbkdf2Params struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
}

// maxIterations limits the time that a key file can cost.
const maxIterations = 10_000_000

// prfs are the hash functions of HMAC by OID.
var prfs = map[string]func() hash.Hash{"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.9": sha256.New,
	"1.2.840.113549.2.8": sha256.New224, "1.2.840.113549.2.12": sha512.New512_224, "1.2.840.113549.2.13": sha512.New512_256,
	"1.2.840.113549.2.10": sha512.New384, "1.2.840.113549.2.11": sha512.New}

// DeriveKey implements pkcs8.KDFParameters.
func (p *pbkdf2Params) DeriveKey(password []byte, size int) ([]byte, error) {
	prf := prfs[p.PRF.Algorithm.String()]
	if prf == nil || p.Iterations > maxIterations {
		return nil, fmt.Errorf("PBKDF2 with the function %q and %d iterations", p.PRF.Algorithm, p.Iterations)
	}
	return pbkdf2.Key(prf, string(password), p.Salt, p.Iterations, size)
}
