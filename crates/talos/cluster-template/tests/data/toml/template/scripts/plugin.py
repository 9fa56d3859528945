KNOWN_HOSTS = {
    'one.example': (
        'one.example ssh-ed25519 AAAAone\n'
        'one.example ssh-rsa AAAAtwo'
    ),
}
