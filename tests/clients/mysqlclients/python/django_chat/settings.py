import pymysql

import database

pymysql.install_as_MySQLdb()

SECRET_KEY = "only for tests"
INSTALLED_APPS = [
    "django.contrib.contenttypes",
    "django.contrib.auth",
    "django.contrib.sessions",
    "django_chat",
]
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
TIME_ZONE = "UTC"
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.mysql",
        "HOST": database.HOST,
        "PORT": database.PORT,
        "USER": database.USER,
        "PASSWORD": database.PASSWORD,
        "NAME": database.NAME,
    }
}
