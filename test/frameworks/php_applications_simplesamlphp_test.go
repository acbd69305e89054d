//go:build long

package frameworks

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"strings"
	"testing"
)

// samlAccountPage shows the user's attributes, or redirects to the login form.
const samlAccountPage = "/module.php/core/authenticate.php?as=accounts"

// simpleSAMLphp is an identity provider. It saves its session in a destructor.
func simpleSAMLphp() phpApplication {
	return phpApplication{
		name:      "SimpleSAMLphp",
		root:      "simplesamlphp/www",
		cookie:    "SimpleSAML",
		configure: configureSAML,
		logIn:     logInToSAML,
		work:      issueAssertion,
		logOut: func(b *phpBrowser) error {
			_, err := b.get(samlAccountPage+"&logout", "You have been logged out")
			return err
		},
		isLoggedIn: func(b *phpBrowser) (bool, error) {
			page, err := b.get(samlAccountPage)
			return strings.Contains(page, phpUser), err
		},
	}
}

func configureSAML(t *testing.T, dir string) {
	writeTree(t, dir, map[string]string{
		"config.php": `<?php
$config = [
    'baseurlpath' => '/',
    'tempdir' => __DIR__ . '/temp',
    'metadatadir' => __DIR__ . '/metadata',
    'secretsalt' => 'the-salt-of-a-test',
    'timezone' => 'UTC',
    'admin.checkforupdates' => false,
    'logging.handler' => 'errorlog',
    'logging.level' => SimpleSAML\Logger::WARNING,
    'enable.saml20-idp' => true,
    'module.enable' => ['exampleauth' => true],
    'store.type' => 'phpsession',
    'session.phpsession.cookiename' => 'SimpleSAML',
];
`,
		"authsources.php": fmt.Sprintf(`<?php
$config = ['accounts' => ['exampleauth:UserPass', '%[1]s:%[2]s' => ['uid' => ['%[1]s']]]];
`, phpUser, phpPassword),
		"metadata/saml20-idp-hosted.php": `<?php
$metadata['provider'] = [
    'host' => '__DEFAULT__',
    'auth' => 'accounts',
    'saml20.sign.response' => false,
    'saml20.sign.assertion' => false,
];
`,
		"metadata/saml20-sp-remote.php": `<?php
$metadata['shop'] = ['AssertionConsumerService' => 'http://localhost/shop'];
`,
	})
}

func logInToSAML(b *phpBrowser) error {
	page, err := b.get(samlAccountPage, "AuthState")
	if err != nil {
		return err
	}
	form := url.Values{"username": {phpUser}, "password": {phpPassword}, "AuthState": {inputValue(page, "AuthState")}}
	_, err = b.post("/module.php/core/loginuserpass.php", form, phpUser)
	return err
}

// issueAssertion signs on to a service with the login in the session.
func issueAssertion(b *phpBrowser, _ int) error {
	page, err := b.get("/saml2/idp/SSOService.php?spentityid=shop", "SAMLResponse")
	if err != nil {
		return err
	}
	assertion, err := base64.StdEncoding.DecodeString(inputValue(page, "SAMLResponse"))
	if err != nil {
		return err
	}
	if !strings.Contains(string(assertion), phpUser) {
		return fmt.Errorf("the assertion does not name the user: %s", assertion)
	}
	return nil
}
